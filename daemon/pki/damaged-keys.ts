// Finds damage in the keys that only a snapshot or another server can bring back.
import { createPrivateKey, sign, verify, X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { hasServed } from '../data-directory/has-served.ts';
import { certificatesOf, publicKeysOf } from '../transport/tls/bundle.ts';
import type { KeyPair } from '../transport/tls/certificate.ts';

const advice = 'copy it from another server, or run balsactl snapshot restore --replace <file>';

/** Tests a key by signing, because a key file holds its public half too, which stays intact when the private half is damaged. */
function signsFor(key: string, certificateOrPublicKey: string): boolean {
  try {
    const [privateKey, data] = [createPrivateKey(key), Buffer.from('balsa')];
    const digest = privateKey.asymmetricKeyType?.startsWith('ed') ? null : 'sha256';
    return verify(digest, data, certificateOrPublicKey, sign(digest, data, privateKey));
  } catch {
    return false; // One of them does not parse.
  }
}

export const isWholePair = ({ cert, key }: KeyPair): boolean => signsFor(key, cert);

/** Whether an intact CA of the bundle has signed the certificate. */
export function isSignedByOneOf(bundle: string, pem: string): boolean {
  try {
    const certificate = new X509Certificate(pem);
    const isIntact = (ca: X509Certificate): boolean => ca.subject !== ca.issuer || ca.verify(ca.publicKey);
    return certificatesOf(bundle).some(
      (ca) => isIntact(ca) && certificate.checkIssued(ca) && certificate.verify(ca.publicKey),
    );
  } catch {
    return false; // One of them does not parse.
  }
}

/**
 * Call this before generating a pair of the cluster's key files, so that lost keys are not silently replaced. Throws
 * unless this is the server's first start and neither file exists.
 */
export function refuseLostKeys(dataDir: string, files: readonly string[]): void {
  const missing = files.filter((file) => !existsSync(file));
  if (missing.length < files.length)
    throw new Error(`${missing[0]} is missing, and the cluster's credentials depend on it: ${advice}`);
  if (hasServed(dataDir))
    throw new Error(
      `${missing.join(' and ')} are missing, and the cluster's credentials depend on each: ${advice}. ` +
        `To get new keys instead, and lock out whatever uses the old ones, remove ${join(dataDir, 'admin.kubeconfig')}`,
    );
}

/**
 * Throws if a CA's certificate or key is damaged. `files` has their paths. `commonName` is the name that Balsa gives
 * this CA when it generates it. The self-signature is checked only for a CA of that name.
 */
export function refuseDamagedCa(pair: KeyPair, files: KeyPair, commonName: string): void {
  if (!isWholePair(pair)) throw new Error(`${files.cert} or ${files.key} is damaged, or of another CA: ${advice}`);
  const ca = new X509Certificate(pair.cert);
  if (ca.issuer === `CN=${commonName}` && ca.subject === ca.issuer && !ca.verify(ca.publicKey))
    throw new Error(`${files.cert} is damaged: ${advice}`);
}

type SigningKey = { readonly privateKey: string; readonly publicKey: string };

/** Throws if the signing key is damaged. `files` has the paths of the keys. */
export function refuseDamagedSigningKey({ privateKey, publicKey }: SigningKey, files: SigningKey): void {
  if (!publicKeysOf(publicKey).some((key) => signsFor(privateKey, key)))
    throw new Error(
      `${files.privateKey} or ${files.publicKey} is damaged: ${advice}. If the first is intact, it is enough to remove the second`,
    );
}

/** Throws if a private key is damaged, before its public key is derived from it. */
export function refuseDamagedPrivateKey(privateKey: string, file: string): void {
  if (!signsFor(privateKey, privateKey)) throw new Error(`${file} is damaged: ${advice}`);
}

/** Holds the public keys of the CAs that this server's rotations have retired. */
export const retiredCasFile = 'ca-retired.pub';

export const publicKeyOf = ({ publicKey }: X509Certificate): string =>
  String(publicKey.export({ type: 'spki', format: 'pem' }));

/**
 * Throws if one of the CAs was retired by a rotation but the main cluster CA (`ca`) was not, which means
 * that an outdated file was put back. If `ca` is retired too, nothing is refused, because restoring an
 * older snapshot brings back all the old CAs together.
 */
export function refuseRetiredCa(directory: string, cas: Readonly<Record<string, KeyPair>>, retired: string): void {
  const names = Object.keys(cas).filter((name) => retired.includes(publicKeyOf(new X509Certificate(cas[name]!.cert))));
  if (names.length > 0 && !names.includes('ca'))
    throw new Error(
      `${join(directory, names[0]!)}.crt is an older copy, which a rotation has retired with its key: ${advice}. ` +
        `To start with it, delete ${retiredCasFile}, and then run balsactl ca rotate`,
    );
}
