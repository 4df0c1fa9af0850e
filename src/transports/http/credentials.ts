// Reads and checks TLS credentials. Node accepts several broken ones, and then fails or trusts the wrong peers.
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import type { HttpTlsOptions } from './options.ts';

const FIELDS = ['key', 'cert', 'ca', 'crl', 'pfx', 'passphrase'] as const;
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';
/** OpenSSL skips a block whose markers are not on their own lines. The headers of an encrypted key have hyphens. */
const PEM_BLOCK = /^\uFEFF?-----BEGIN ([A-Z\d ]+)-----[^-]*(?:-[^-]+)*-----END \1-----(?=[ \t]*$)/gm;
const COMMENT = /^#.*/gm;
/** A marker, or the start of a marker at the end of the text. */
const PEM_FRAGMENT = /-----(?:BEGIN|END)|\n-[-A-Z]*$/;

/** Copies the credentials that `source` defines, so that a later change to its arrays or buffers can be seen. */
export function credentialsOf(source: SecureContextOptions | undefined): SecureContextOptions {
  const entries = FIELDS.map((field) => [field, copyOf(source?.[field])]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

function copyOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(copyOf);
  return ArrayBuffer.isView(value) ? Buffer.from(value as Uint8Array) : value;
}

/** Whether a credential is defined, but has no content. */
export function isEmpty(value: unknown): boolean {
  return value !== undefined && [value].flat().join('').trim() === '';
}

/** @throws Error with the reason if the credentials in `changes` cannot replace those in `current` */
export function checkCredentials(current: HttpTlsOptions, changes: SecureContextOptions): void {
  // A revocation list stays empty until the first certificate is revoked.
  const mayBeEmpty = isEmpty(current.crl) ? ['passphrase', 'crl'] : ['passphrase'];
  const empty = FIELDS.find((field) => !mayBeEmpty.includes(field) && isEmpty(changes[field]));
  if (empty !== undefined) throw new Error(`${empty} is empty`);
  const bundles = { ca: requiredCas(textsOf(current.ca), textsOf(changes.ca)), cert: textsOf(changes.cert) };
  for (const [field, texts] of Object.entries(bundles))
    if (!texts.every(isCompleteBundle))
      throw new Error(
        `${field} is not a complete list of PEM certificates, with each marker on its own line`,
      );
  // An omitted field keeps its value, so the old form would stay in use beside the new one.
  if ((changes.cert && !current.cert && current.pfx) || (changes.pfx && !current.pfx && current.cert))
    throw new Error('a switch between cert and pfx needs a restart');
  const options = { ...current, ...changes };
  createSecureContext(options);
  const certificate = readCertificate(options);
  if (certificate === null) return;
  // OpenSSL keeps one key per algorithm, so it does not compare an RSA key with an ECDSA certificate.
  if (!hasKeyFor(certificate, options)) throw new Error('key does not belong to cert');
  if (options.requestCert && options.rejectUnauthorized !== false && !isForClients(certificate))
    throw new Error('cert is not valid for clients (it lacks clientAuth)');
  const { validFrom, validTo } = certificate;
  if (Date.now() < Date.parse(validFrom) || hasExpired(certificate))
    throw new Error(`cert is valid only from ${validFrom} to ${validTo}`);
}

function textsOf(files: SecureContextOptions['ca']): string[] {
  return [files ?? []].flat().map(String);
}

/**
 * Leaves out the optional files, which are unchanged and have no PEM, unless no CA would remain. It compares by
 * position from either end, so that one empty file cannot excuse another that is being rewritten.
 */
function requiredCas(current: string[], next: string[]): string[] {
  const isUnchanged = (at: number) => [current[at], current.at(at - next.length)].includes(next[at]);
  const required = next.filter(
    (text, at) => !isUnchanged(at) || PEM_FRAGMENT.test(text.replace(COMMENT, '')),
  );
  return required.length > 0 ? required : next;
}

function isCompleteBundle(text: string): boolean {
  const certificates = text.match(PEM_BLOCK)?.filter((block) => block.endsWith('CERTIFICATE-----')) ?? [];
  return (
    certificates.length > 0 &&
    certificates.every((cert) => readCertificate({ cert }) !== null) &&
    !PEM_FRAGMENT.test(text.replace(PEM_BLOCK, '').replace(COMMENT, ''))
  );
}

function hasKeyFor(certificate: X509Certificate, options: SecureContextOptions): boolean {
  return [options.key ?? []].flat().some((key) => {
    const { pem, passphrase = options.passphrase } =
      typeof key === 'object' && 'pem' in key ? key : { pem: key };
    return certificate.checkPrivateKey(createPrivateKey({ key: pem, passphrase }));
  });
}

export function isForClients({ keyUsage }: X509Certificate): boolean {
  // Without an extended key usage, a certificate is valid for every purpose.
  return keyUsage?.includes(CLIENT_AUTH) ?? true;
}

export function hasExpired({ validTo }: X509Certificate): boolean {
  return Date.now() >= Date.parse(validTo);
}

/** Returns the certificate that these options present, or null if that is unknown. */
export function readCertificate({ cert, pfx }: SecureContextOptions): X509Certificate | null {
  const [pem, ...others] = [cert].flat();
  if (pem === undefined || others.length > 0 || pfx !== undefined) return null;
  try {
    return new X509Certificate(pem);
  } catch {
    return null; // Node reports an unreadable certificate when it is used.
  }
}
