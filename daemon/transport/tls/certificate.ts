import { createPublicKey, generateKeyPair as makeKeyPair, randomBytes, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import { promisify } from 'node:util';
import type { AuthorityKeyIdentifierExtension, JsonGeneralName, JsonName, X509Certificate } from '@peculiar/x509';
import { isPlausibleTime, requirePlausibleTime } from '../../lib/plausible-clock.ts';

/** On first use: an agent needs the library only to join and to renew its certificates. */
const loadX509 = () => import('./x509.ts');

const generateKeyPair = promisify(makeKeyPair);

const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
const day = 24 * 3600 * 1000;
const caDays = 3650;
/** Clocks of peers may be behind ours: a fresh certificate is already valid for those. */
export const backdateMs = 5 * 60 * 1000;

/** A certificate and its private key, both PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

export interface LeafRequest {
  readonly commonName: string;
  readonly organizations?: readonly string[];
  /** DNS names and IP addresses; a server certificate needs at least one. */
  readonly names?: readonly string[];
  readonly usages: readonly ('server' | 'client')[];
  /** May be a fraction. */
  readonly days: number;
  /** The node that holds it, when it speaks for one of the node's parts: by this it is known when the node is removed. */
  readonly node?: string;
}

const pem = (label: string, der: ArrayBuffer): string =>
  `-----BEGIN ${label}-----\n${Buffer.from(der)
    .toString('base64')
    .replace(/(.{64})/g, '$1\n')
    .trimEnd()}\n-----END ${label}-----\n`;

async function newKey(): Promise<{ keys: webcrypto.CryptoKeyPair; text: string }> {
  const keys = (await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])) as webcrypto.CryptoKeyPair;
  return { keys, text: pem('PRIVATE KEY', await webcrypto.subtle.exportKey('pkcs8', keys.privateKey)) };
}

function subject(commonName: string, organizations: readonly string[], node?: string): JsonName {
  return [
    // Kubernetes reads nothing from this attribute.
    ...(node === undefined ? [] : [{ OU: [node] }]),
    ...organizations.map((organization) => ({ O: [organization] })),
    { CN: [commonName] },
  ];
}

const serialNumber = (): string => {
  const bytes = randomBytes(16);
  // Positive and without a leading zero byte, as DER wants it (RFC 5280, 4.1.2.2).
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return bytes.toString('hex');
};

function validity(now: Date, days: number): { notBefore: Date; notAfter: Date } {
  requirePlausibleTime(now);
  return { notBefore: new Date(now.getTime() - backdateMs), notAfter: new Date(now.getTime() + days * day) };
}

/** A new self-signed CA. */
export async function createCa(commonName: string, now: Date, days = caDays): Promise<KeyPair> {
  const { x509 } = await loadX509();
  const { keys, text } = await newKey();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: serialNumber(),
    name: subject(commonName, []),
    ...validity(now, days),
    signingAlgorithm: algorithm,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(
        x509.KeyUsageFlags.digitalSignature | x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
        true,
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { cert: `${certificate.toString('pem')}\n`, key: text };
}

async function signingKeyOf({ key }: Pick<KeyPair, 'key'>): Promise<webcrypto.CryptoKey> {
  const { x509 } = await loadX509();
  return webcrypto.subtle.importKey('pkcs8', x509.PemConverter.decodeFirst(key), algorithm, false, ['sign']);
}

/**
 * A new certificate, PEM, for the key and subject of a self-signed CA. It is valid from now for ten years, and whenever the old one
 * was, unless that was dated by an implausible clock: a renewal under a wrong clock takes nothing away.
 */
export async function extendCa(signingCa: KeyPair, now: Date): Promise<string> {
  const { x509 } = await loadX509();
  const old = new x509.X509Certificate(signingCa.cert);
  const { notBefore, notAfter } = validity(now, caDays);
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: old.subjectName,
    issuer: old.subjectName,
    notBefore: isPlausibleTime(old.notBefore) && old.notBefore < notBefore ? old.notBefore : notBefore,
    notAfter: new Date(Math.max(old.notAfter.getTime(), notAfter.getTime())),
    signingAlgorithm: algorithm,
    publicKey: old.publicKey,
    signingKey: await signingKeyOf(signingCa),
    extensions: old.extensions,
  });
  return `${certificate.toString('pem')}\n`;
}

/** A certificate, PEM, for the key and subject of the CA `other`, signed by `signingCa`. */
export async function crossSignCa(signingCa: KeyPair, other: string): Promise<string> {
  const { x509 } = await loadX509();
  const [issuer, ca] = [new x509.X509Certificate(signingCa.cert), new x509.X509Certificate(other)];
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: ca.subjectName,
    issuer: issuer.subjectName,
    notBefore: ca.notBefore,
    notAfter: ca.notAfter,
    signingAlgorithm: algorithm,
    publicKey: ca.publicKey,
    signingKey: await signingKeyOf(signingCa),
    extensions: [...ca.extensions, await authorityKeyIdentifier(issuer)],
  });
  return `${certificate.toString('pem')}\n`;
}

/** A new key with a certificate signed by `authority`. */
export async function issue(signingCa: KeyPair, request: LeafRequest, now: Date): Promise<KeyPair> {
  const { keys, text } = await newKey();
  return { cert: await certify(signingCa, keys.publicKey, request, now), key: text };
}

/** A new key and a PKCS#10 request that proves its possession, both PEM. */
export async function createSigningRequest(
  commonName: string,
  organizations: readonly string[] = [],
): Promise<{ readonly csr: string; readonly key: string }> {
  const { x509 } = await loadX509();
  const { keys, text } = await newKey();
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: subject(commonName, organizations),
    keys,
    signingAlgorithm: algorithm,
  });
  return { csr: `${request.toString('pem')}\n`, key: text };
}

/** RFC 5280, A.1. */
const maxCommonNameLength = 64;

/** A PKCS#10 request, DER, for these DNS names. `key` is of P-256, as PKCS#8 in PEM. */
export async function createHostsRequest(hosts: readonly string[], key: string): Promise<Buffer> {
  const { x509 } = await loadX509();
  const spki = createPublicKey(key).export({ type: 'spki', format: 'der' });
  const publicKey = await webcrypto.subtle.importKey('spki', spki, algorithm, true, ['verify']);
  const commonName = hosts.find(({ length }) => length <= maxCommonNameLength);
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: commonName === undefined ? [] : subject(commonName, []),
    keys: { publicKey, privateKey: await signingKeyOf({ key }) },
    signingAlgorithm: algorithm,
    extensions: [new x509.SubjectAlternativeNameExtension(hosts.map((value) => ({ type: 'dns', value })))],
  });
  return Buffer.from(request.rawData);
}

/**
 * A certificate, PEM, for the key of a PKCS#10 request; what else the request asks for is not looked at. Throws when it is
 * no request or its signature is wrong.
 */
export async function sign(signingCa: KeyPair, csr: string, request: LeafRequest, now: Date): Promise<string> {
  const { x509 } = await loadX509();
  const parsed = new x509.Pkcs10CertificateRequest(csr);
  if (!(await parsed.verify())) throw new Error('the certificate request is not signed by its own key');
  return certify(signingCa, await parsed.publicKey.export(), request, now);
}

/** Repeats the CA's own key identifier, which tools derive in different ways: OpenSSL rejects a chain in which the two differ. */
export async function authorityKeyIdentifier(ca: X509Certificate): Promise<AuthorityKeyIdentifierExtension> {
  const { x509 } = await loadX509();
  const keyId = ca.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  return keyId === undefined
    ? x509.AuthorityKeyIdentifierExtension.create(ca)
    : new x509.AuthorityKeyIdentifierExtension(keyId);
}

async function certify(
  signingCa: KeyPair,
  publicKey: webcrypto.CryptoKey,
  request: LeafRequest,
  now: Date,
): Promise<string> {
  const { x509 } = await loadX509();
  const issuer = new x509.X509Certificate(signingCa.cert);
  const signingKey = await signingKeyOf(signingCa);
  const names = (request.names ?? []).map(
    (name): JsonGeneralName => ({ type: isIP(name) === 0 ? 'dns' : 'ip', value: name }),
  );
  const usages = request.usages.map((usage) =>
    usage === 'server' ? x509.ExtendedKeyUsage.serverAuth : x509.ExtendedKeyUsage.clientAuth,
  );
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    subject: subject(request.commonName, request.organizations ?? [], request.node),
    issuer: issuer.subjectName,
    ...validity(now, request.days),
    signingAlgorithm: algorithm,
    publicKey,
    signingKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature | x509.KeyUsageFlags.keyEncipherment, true),
      new x509.ExtendedKeyUsageExtension(usages),
      await authorityKeyIdentifier(issuer),
      ...(names.length === 0 ? [] : [new x509.SubjectAlternativeNameExtension(names)]),
    ],
  });
  return `${certificate.toString('pem')}\n`;
}

/**
 * A new key for service-account tokens: PKCS#8 private and SPKI public, PEM. RSA, as kubeadm makes it: many who check such tokens
 * elsewhere, cloud providers among them, know only RS256.
 */
export function createSigningKey(): Promise<{ readonly privateKey: string; readonly publicKey: string }> {
  return generateKeyPair('rsa', {
    modulusLength: 2048,
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    publicKeyEncoding: { type: 'spki', format: 'pem' },
  });
}
