import { RaftError } from '../../core/errors.ts';
import { reasonOf } from '../../runtime/reason.ts';

/**
 * The files that Kubernetes mounts into a pod. They are read at each use, because the token and the CA
 * rotate.
 */
export class ServiceAccount {
  readonly #directory: string;

  /** @throws RaftError `BAD_OPTION` if the files are missing */
  constructor(directory: string) {
    this.#directory = directory;
    this.read('token');
    this.read('ca.crt');
  }

  /**
   * Reads synchronously, so that a busy thread pool cannot delay a renewal. That is fast, because the files
   * are on a tmpfs.
   */
  read(file: 'token' | 'ca.crt' | 'namespace'): string {
    try {
      return process.getBuiltinModule('node:fs').readFileSync(`${this.#directory}/${file}`, 'utf8').trim();
    } catch (cause) {
      const message = `cannot read the pod's service account (${reasonOf(cause)}); check that automountServiceAccountToken is not false`;
      throw new RaftError('BAD_OPTION', message, { cause });
    }
  }
}
