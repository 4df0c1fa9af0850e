import { RaftError } from '../core/errors.ts';

/**
 * Rejects a version of an optional peer dependency that cannot work. The ranges in package.json accept every
 * version, or npm would refuse to install raftbeat beside an older one, even if the application never loads the
 * subpath that needs it. Callers test for a feature, because a bundle has no `package.json` to read a version from.
 *
 * @throws RaftError `UNSUPPORTED` unless `isUsable`
 */
export function checkPeerVersion(isUsable: boolean, subpath: string, name: string, minimum: string): void {
  if (isUsable) return;
  throw new RaftError(
    'UNSUPPORTED',
    `raftbeat/${subpath} requires ${name} ${minimum} or later; run \`npm install ${name}@latest\``,
  );
}
