interface Instance {
  readonly ip: string;
  readonly clusterName?: string;
}

/** Emulates what a Nacos server lists for its clients, which can be less than its datums hold. */
export class Services {
  /** The listed instances by `NAMESPACE##NAME`. */
  readonly #instances = new Map<string, readonly Instance[]>();

  /** Applies a changed datum. */
  onChange(key: string, json: string): void {
    const { instanceList, name, namespaceId, clusterMap = {} } = JSON.parse(json);
    const [, listed] = key.split('.iplist.');
    // The server creates the clusters of these instances, but does not store them with the service.
    if (listed !== undefined) this.#instances.set(listed, instanceList);
    // The server ignores a service's key.
    else this.#keepClusters(`${namespaceId || 'public'}##${name}`, Object.values(clusterMap));
  }

  list(service: string): readonly string[] {
    return (this.#instances.get(service) ?? []).map(({ ip }) => ip);
  }

  #keepClusters(service: string, clusters: readonly { readonly name?: string }[]): void {
    const isKept = ({ clusterName }: Instance): boolean =>
      clusters.some(({ name }) => name === (clusterName || 'DEFAULT'));
    this.#instances.set(service, this.#instances.get(service)?.filter(isKept) ?? []);
  }
}
