import { createPublicKey, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import type { Config } from '../config/options.ts';
import { errorMessage } from '../lib/errors.ts';
import { requirePlausibleTime } from '../lib/plausible-clock.ts';
import { isDiskFull, renameDurably, writeSecretFile } from '../lib/replace-file.ts';
import { isValidAt } from '../transport/tls/bundle.ts';
import { backdateMs, createCa, createSigningKey, issue, type KeyPair } from '../transport/tls/certificate.ts';
import { renewedCa } from './ca-renewal.ts';
import { chainFrom, crossSignedFile } from './cross-signed.ts';
import {
  isWholePair,
  refuseDamagedCa,
  refuseDamagedPrivateKey,
  refuseDamagedSigningKey,
  refuseLostKeys,
  refuseRetiredCa,
  retiredCasFile,
} from './damaged-keys.ts';
import { type CaName, caRows, type LeafName, type LeafRow, leafRows } from './layout.ts';

/** Days that a certificate for people lives, who keep copies of it; the others' lifetime is configured. */
const adminDays = 365;

/** Milliseconds from when a certificate was issued to when it expires. */
export function lifetimeOf({ validFrom, validTo }: X509Certificate): number {
  return Date.parse(validTo) - Date.parse(validFrom) - backdateMs;
}

/** Whether a certificate is to be replaced: a third of its time is left, or it has not begun, as the clock was set back. */
export function isDue(certificate: X509Certificate, now: Date): boolean {
  const hasBegun = Date.parse(certificate.validFrom) <= now.getTime();
  return !hasBegun || Date.parse(certificate.validTo) - now.getTime() < lifetimeOf(certificate) / 3;
}

export interface Pki {
  readonly cas: Readonly<Record<CaName, KeyPair>>;
  readonly leaves: Readonly<Record<LeafName, KeyPair>>;
  /** Service-account token keys, PEM. During a rotation, `publicKey` holds several. */
  readonly serviceAccount: { readonly privateKey: string; readonly publicKey: string };
  /** The public keys that rotations have replaced. They verify nothing, but identify this cluster's older backups. */
  readonly retiredPublicKeys: string;
  /** The certificates that the API server sends after its certificate: see cross-signed.ts. */
  readonly crossSigned: string;
}

export const retiredKeysFile = 'sa-retired.pub';

/** Empty when the file is missing. */
export function readOptional(directory: string, file: string): string {
  const path = join(directory, file);
  return existsSync(path) ? readFileSync(path, 'utf8') : '';
}

const draftOf = (path: string): string => `${path}.new`;

const filesOf = (directory: string, name: string): { readonly cert: string; readonly key: string } => ({
  cert: join(directory, `${name}.crt`),
  key: join(directory, `${name}.key`),
});

/** Keeps a certificate and its key as `<directory>/<name>.crt` and `.key`, both or neither. */
export function writePair(directory: string, name: string, pair: KeyPair): void {
  const { cert, key } = filesOf(directory, name);
  writeSecretFile(draftOf(cert), pair.cert);
  writeSecretFile(key, pair.key);
  // A crash before this leaves the new key with the old certificate, and the draft of the new one: see `readPair`.
  renameDurably(draftOf(cert), cert);
}

/** Undefined when either file is missing. */
export function readPair(directory: string, name: string): KeyPair | undefined {
  const files = filesOf(directory, name);
  if (!existsSync(files.key)) return undefined;
  const key = readFileSync(files.key, 'utf8');
  const draft = draftOf(files.cert);
  if (existsSync(draft) && isWholePair({ cert: readFileSync(draft, 'utf8'), key })) renameDurably(draft, files.cert);
  return existsSync(files.cert) ? { cert: readFileSync(files.cert, 'utf8'), key } : undefined;
}

/** The certificate, PEM, of a CA whose key this node need not have. */
export function readCa(directory: string, name: string): string {
  const file = join(directory, `${name}.crt`);
  const text = readFileSync(file, 'utf8');
  parseCertificate(file, text);
  return text;
}

/** The error names `file`. */
export function parseCertificate(file: string, pem: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch (error) {
    throw new Error(`${file}: not a certificate (${errorMessage(error)}); restore it from a backup or remove it`);
  }
}

/** Certificates are this node's and go with it, but for that of people: copies of it are theirs. */
const holderOf = (row: LeafRow, config: Config): { readonly node?: string } =>
  row.name === 'admin' ? {} : { node: config.nodeName };

/** Whether a leaf still has the right issuer and names. */
function stillFits(certificate: X509Certificate, signingCa: KeyPair, row: LeafRow, config: Config): boolean {
  if (!certificate.verify(new X509Certificate(signingCa.cert).publicKey)) return false;
  const { node } = holderOf(row, config);
  if (node !== undefined && !certificate.subject.split('\n').includes(`OU=${node}`)) return false;
  const covers = (name: string) =>
    (isIP(name) === 0 ? certificate.checkHost(name) : certificate.checkIP(name)) !== undefined;
  return (row.names?.(config) ?? []).every(covers);
}

export interface RenewalOptions {
  /** The certificates in use. One that a full disk kept out of its file stays in use while it is valid. */
  readonly current?: Pki | undefined;
  /** A certificate could not be written. The next load tries again. */
  readonly onDiskFull?: (name: CaName | LeafName, error: unknown) => void;
}

/**
 * The certificates of this node from `<dataDir>/pki`: what is missing, about to expire, or no longer fits the
 * configuration is made, and dated from `issuedAt`; the keys of CAs and tokens are made once and never replaced here.
 * On a full disk a certificate that is still valid stays, and any other is replaced in memory only.
 */
export async function loadOrCreatePki(
  config: Config,
  now: Date = new Date(),
  issuedAt: Date = now,
  { current, onDiskFull }: RenewalOptions = {},
): Promise<Pki> {
  const isSaved = (name: CaName | LeafName, write: () => void): boolean => {
    try {
      write();
      return true;
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      onDiskFull?.(name, error);
      return false;
    }
  };
  const directory = join(config.dataDir, 'pki');
  requirePlausibleTime(now);
  const kept = readSigningKey(config.dataDir);
  // A new one takes longer than all certificates together, on another thread.
  const signingKey = kept ?? createSigningKey();
  const cas = {} as Record<CaName, KeyPair>;
  for (const { name, commonName } of caRows) {
    let pair = readPair(directory, name);
    if (pair === undefined) {
      refuseLostKeys(config.dataDir, Object.values(filesOf(directory, name)));
      pair = await createCa(commonName, now);
      writePair(directory, name, pair);
    }
    const file = filesOf(directory, name).cert;
    refuseDamagedCa(pair, filesOf(directory, name), commonName);
    const renewed = await renewedCa(pair, commonName, file, now);
    const isUsable = (ca: KeyPair | undefined): boolean =>
      ca?.key === renewed.key && isValidAt(new X509Certificate(ca.cert), now);
    cas[name] =
      renewed === pair || isSaved(name, () => writeSecretFile(file, renewed.cert))
        ? renewed
        : ([pair, current?.cas[name]].find(isUsable) ?? renewed);
  }
  refuseRetiredCa(directory, cas, readOptional(directory, retiredCasFile));
  const leaves = {} as Record<LeafName, KeyPair>;
  for (const row of leafRows as readonly (LeafRow & { name: LeafName })[]) {
    const signingCa = cas[row.ca];
    const kept = readPair(directory, row.name);
    const isUsable = (leaf: KeyPair | undefined): boolean => {
      if (leaf === undefined) return false;
      const certificate = parseCertificate(filesOf(directory, row.name).cert, leaf.cert);
      return isWholePair(leaf) && isValidAt(certificate, now) && stillFits(certificate, signingCa, row, config);
    };
    if (kept !== undefined && isUsable(kept) && !isDue(new X509Certificate(kept.cert), now)) {
      leaves[row.name] = kept;
      continue;
    }
    const request = {
      commonName: row.commonName(config),
      organizations: row.organizations ?? [],
      names: [...new Set(row.names?.(config) ?? [])],
      usages: row.usages,
      days: row.name === 'admin' ? adminDays : config.certificateLifetime / 86_400_000,
      ...holderOf(row, config),
    };
    const pair = await issue(signingCa, request, issuedAt);
    leaves[row.name] = isSaved(row.name, () => writePair(directory, row.name, pair))
      ? pair
      : ([kept, current?.leaves[row.name]].find(isUsable) ?? pair);
  }
  const serviceAccount = await signingKey;
  if (kept === undefined) {
    const { privateKey, publicKey } = signingKeyFiles(directory);
    writeSecretFile(privateKey, serviceAccount.privateKey);
    writeSecretFile(publicKey, serviceAccount.publicKey);
  }
  const crossSigned = readCrossSigned(directory, cas.ca.cert, now);
  return { cas, leaves, serviceAccount, crossSigned, retiredPublicKeys: readOptional(directory, retiredKeysFile) };
}

function readCrossSigned(directory: string, ca: string, now: Date): string {
  try {
    return chainFrom(readOptional(directory, crossSignedFile), ca, now).join('');
  } catch (cause) {
    const advice = 'copy it from another server, or remove it and restart the pods that are older than the CA';
    throw new Error(`${join(directory, crossSignedFile)} is damaged: ${advice}`, { cause });
  }
}

const signingKeyFiles = (directory: string) => ({
  privateKey: join(directory, 'sa.key'),
  publicKey: join(directory, 'sa.pub'),
});

/** Undefined at a first start. A missing public key is derived again. */
function readSigningKey(dataDir: string): Pki['serviceAccount'] | undefined {
  const files = signingKeyFiles(join(dataDir, 'pki'));
  if (!existsSync(files.privateKey)) return void refuseLostKeys(dataDir, Object.values(files));
  const privateKey = readFileSync(files.privateKey, 'utf8');
  if (!existsSync(files.publicKey)) {
    refuseDamagedPrivateKey(privateKey, files.privateKey);
    writeSecretFile(files.publicKey, String(createPublicKey(privateKey).export({ type: 'spki', format: 'pem' })));
  }
  const key = { privateKey, publicKey: readFileSync(files.publicKey, 'utf8') };
  refuseDamagedSigningKey(key, files);
  return key;
}
