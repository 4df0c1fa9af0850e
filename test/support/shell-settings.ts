/** The variables that would change the result of a test or a benchmark. */
const SETTINGS: readonly RegExp[] = [
  // raftbeat reads these.
  /^(RAFTBEAT_.*|NODE_ENV|NODE_APP_INSTANCE|HOSTNAME|KUBERNETES_.*|TS_NODE_DEV|DEBUG(_.*)?)$/i,
  // The examples and the manual's programs read these.
  /^(HOST|PORT|POD_IP|NODE_ID|ROLE|PEERS|PEER_TOKEN|STORE|REGISTRY|REPORT_CRON|SINGLE_PROCESS|NATS_TOKEN)$/i,
  // These could send a client to the caller's own server.
  /^((DATABASE|REDIS|BUS)_URL|SENTINELS|PG[A-Z_]+|MYSQL_.*|ETCD(CTL)?_.*|KUBECONFIG|OTEL_.*)$/i,
  // These could make `docker compose down` remove the caller's own project.
  /^COMPOSE_.*$/i,
  // These change what Node prints, or how it connects.
  /^(FORCE_COLOR|NODE_(DEBUG|NO_WARNINGS|TLS_REJECT_UNAUTHORIZED|USE_ENV_PROXY))$/i,
];

/** Removes the caller's settings from this process and its children. Every entry point calls it first. */
export function ignoreShellSettings(): void {
  for (const name of Object.keys(process.env))
    if (SETTINGS.some((pattern) => pattern.test(name))) delete process.env[name];
}
