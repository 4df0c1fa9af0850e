// Node reads and parses certificates at startup if `NODE_EXTRA_CA_CERTS` is set. The tests start many processes,
// and of those only npm connects to another host.

/** The variables that npm needs in order to trust its registry. */
export const NPM_ENV: NodeJS.ProcessEnv = {
  NODE_EXTRA_CA_CERTS: process.env['NODE_EXTRA_CA_CERTS'] ?? process.env['WITHHELD_CA_CERTS'],
};

/** Withholds the extra certificates from all child processes that are not given `NPM_ENV`. */
export function withholdExtraCertificates(): void {
  const path = process.env['NODE_EXTRA_CA_CERTS'];
  if (path === undefined) return;
  process.env['WITHHELD_CA_CERTS'] = path;
  delete process.env['NODE_EXTRA_CA_CERTS'];
}
