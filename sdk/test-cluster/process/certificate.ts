// X.509 (RFC 5280) for throwaway certificates. The library that balsad uses would take a fifth of a test cluster's start.
import { createHash, generateKeyPairSync, type KeyObject, randomBytes, sign } from 'node:crypto';
import { isIP } from 'node:net';
import type { KeyPair, LeafRequest } from '../../../daemon/transport/tls/certificate.ts';

export interface Ca extends KeyPair {
  issue(request: Omit<LeafRequest, 'days' | 'node'>): KeyPair;
}

const day = 86_400_000;
const hex = (text: string): Buffer => Buffer.from(text, 'hex');

/** One DER element, of less than 64 KiB. */
function element(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255];
  return Buffer.concat([Buffer.of(tag, ...size), content]);
}

const sequence = (...parts: readonly Buffer[]): Buffer => element(0x30, ...parts);
const bitString = (bytes: Buffer): Buffer => element(0x03, Buffer.of(0), bytes);
const isTrue = hex('0101ff');
const version3 = hex('a003020102');

const oids = {
  commonName: '550403',
  organization: '55040a',
  subjectKeyIdentifier: '551d0e',
  keyUsage: '551d0f',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  authorityKeyIdentifier: '551d23',
  extendedKeyUsage: '551d25',
  server: '2b06010505070301',
  client: '2b06010505070302',
  ecdsaWithSha256: '2a8648ce3d040302',
} as const;
const keyUsages = { digitalSignature: hex('03020780'), digitalSignatureAndCertSign: hex('03020284') };

const oid = (name: keyof typeof oids): Buffer => element(0x06, hex(oids[name]));
const extension = (name: keyof typeof oids, value: Buffer, isCritical = false): Buffer =>
  sequence(oid(name), ...(isCritical ? [isTrue] : []), element(0x04, value));

function subjectOf(commonName: string, organizations: readonly string[] = []): Buffer {
  const attribute = (name: keyof typeof oids, value: string): Buffer =>
    element(0x31, sequence(oid(name), element(0x0c, Buffer.from(value))));
  return sequence(...organizations.map((one) => attribute('organization', one)), attribute('commonName', commonName));
}

function time(ms: number): Buffer {
  const digits = `${new Date(ms).toISOString().replace(/\D/g, '').slice(0, 14)}Z`;
  return digits < '2050' ? element(0x17, Buffer.from(digits.slice(2))) : element(0x18, Buffer.from(digits));
}

const altName = (name: string): Buffer =>
  isIP(name) === 4 ? element(0x87, Buffer.from(name.split('.').map(Number))) : element(0x82, Buffer.from(name));

interface Party {
  readonly subject: Buffer;
  readonly publicKey: Buffer;
  readonly privateKey: KeyObject;
}

function newParty(subject: Buffer): Party {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  return { subject, publicKey: publicKey.export({ type: 'spki', format: 'der' }), privateKey };
}

function certify(issuer: Party, holder: Party, extensions: readonly Buffer[]): KeyPair {
  const algorithm = sequence(oid('ecdsaWithSha256'));
  const serialNumber = element(0x02, Buffer.of(0x40), randomBytes(15));
  const validity = sequence(time(Date.now() - day), time(Date.now() + 365 * day));
  const { subject, publicKey, privateKey } = holder;
  const signed = sequence(
    version3,
    serialNumber,
    algorithm,
    issuer.subject,
    validity,
    subject,
    publicKey,
    element(0xa3, sequence(...extensions)),
  );
  const base64 = sequence(signed, algorithm, bitString(sign('sha256', signed, issuer.privateKey))).toString('base64');
  return {
    cert: `-----BEGIN CERTIFICATE-----\n${base64.replace(/.{1,64}/g, '$&\n')}-----END CERTIFICATE-----\n`,
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}

/** A new CA. It and its certificates last a year; these name no IPv6 address. */
export function createCa(name: string): Ca {
  const ca = newParty(subjectOf(name));
  const keyId = createHash('sha256').update(ca.publicKey).digest().subarray(0, 20);
  return {
    ...certify(ca, ca, [
      extension('basicConstraints', sequence(isTrue), true),
      extension('keyUsage', keyUsages.digitalSignatureAndCertSign, true),
      extension('subjectKeyIdentifier', element(0x04, keyId)),
    ]),
    issue({ commonName, organizations, names = [], usages }) {
      const altNames = [...new Set(names)].filter((one) => isIP(one) !== 6).map(altName);
      return certify(ca, newParty(subjectOf(commonName, organizations)), [
        extension('basicConstraints', sequence(), true),
        extension('keyUsage', keyUsages.digitalSignature, true),
        extension('extendedKeyUsage', sequence(...usages.map(oid))),
        extension('authorityKeyIdentifier', sequence(element(0x80, keyId))),
        ...(altNames.length === 0 ? [] : [extension('subjectAltName', sequence(...altNames))]),
      ]);
    },
  };
}
