// The one reader of a CertificateSigningRequest's `spec.request` (PKCS#10, RFC 2986). Validation, admission, the approver and
// the signer all use it, and a certificate is built from its result alone, never from the request's bytes.

import { isUtf8 } from 'node:buffer';
import { constants, createPublicKey, type KeyObject, verify } from 'node:crypto';
import { contentOf, DerError, type DerValue, derTags, membersOf, objectIdOf, readDer } from '../lib/der.ts';
import { bytesToNumber, formatIp } from '../lib/ip.ts';
import { own } from '../lib/own-keys.ts';

/**
 * The subject attributes that Kubernetes' signers copy into a certificate, in the certificate's order. Each number is
 * the x of the attribute's OID, 2.5.4.x.
 */
export const subjectAttributes = [
  ['countries', 6],
  ['provinces', 8],
  ['localities', 7],
  ['streets', 9],
  ['postalCodes', 17],
  ['organizations', 10],
  ['units', 11],
  ['commonNames', 3],
  ['serialNumbers', 5],
] as const;

export type Subject = Readonly<Record<(typeof subjectAttributes)[number][0], readonly string[]>>;

export interface AlternativeName {
  readonly type: 'email' | 'dns' | 'url' | 'ip';
  readonly value: string;
}

export interface CertificateRequest {
  /** The subject has at most one common name and one serial number. If the request has several, the last one is kept, as in Go. */
  readonly subject: Subject;
  /**
   * The subject alternative names of type email, DNS, URL and IP. Other types are left out, because no signer's rules
   * check them and no approver sees them.
   */
  readonly names: readonly AlternativeName[];
  readonly publicKey: KeyObject;
}

/**
 * A request that cannot be read, or is not signed by its own key. The message is that of upstream's Go
 * code, if that code has the same error.
 */
export class CertificateRequestError extends Error {
  override readonly name = 'CertificateRequestError';
}

function fail(message: string): never {
  throw new CertificateRequestError(message);
}

/** Reads `spec.request`, which is PEM in base64, and verifies its signature. Throws `CertificateRequestError`. */
export function readCertificateRequest(request: string): CertificateRequest {
  return reading(() => {
    const [info, algorithm, signature] = membersOf(readDer(firstPemBlock(Buffer.from(request, 'base64'))));
    const [version, subject, key, attributes] = membersOf(info);
    contentOf(version, derTags.integer);
    const parsed = { subject: subjectOf(subject), publicKey: keyOf(key), names: alternativeNamesOf(attributes) };
    const bits = contentOf(signature, derTags.bitString);
    const problem = signatureProblem(info!.encoded, parsed.publicKey, algorithm, bits, algorithms);
    return problem === undefined ? parsed : fail(problem);
  });
}

export interface StubRequest {
  readonly publicKey: KeyObject;
  /** Whether the request is signed by its own key. Throws `CertificateRequestError`. */
  isSigned(): boolean;
}

/** Reads a PodCertificateRequest's `spec.stubPKCS10Request`, which is DER in base64. Throws `CertificateRequestError`. */
export function readStubRequest(request: string): StubRequest {
  return reading(() => {
    const [info, algorithm, signature] = membersOf(readDer(Buffer.from(request, 'base64')));
    const [version, subject, key, attributes] = membersOf(info);
    contentOf(version, derTags.integer);
    // Only the key counts, but a signer must be able to parse the rest.
    subjectOf(subject);
    alternativeNamesOf(attributes);
    const [publicKey, bits] = [keyOf(key), contentOf(signature, derTags.bitString)];
    const problem = () => signatureProblem(info!.encoded, publicKey, algorithm, bits, stubAlgorithms);
    return { publicKey, isSigned: () => reading(problem) === undefined };
  });
}

function reading<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof DerError ? new CertificateRequestError(error.message) : error;
  }
}

/**
 * Decodes the first PEM block, which must be a well-formed certificate request. Go's parser skips a malformed block and
 * reads the next. Skipping is refused here, so that `kubectl describe` and external approvers never see a different
 * request than the one that is signed.
 */
function firstPemBlock(bytes: Buffer): Buffer {
  const text = `\n${bytes.toString('latin1')}`;
  const block = /^\n-----BEGIN CERTIFICATE REQUEST-----([^-]*\n)-----END CERTIFICATE REQUEST-----[ \t]*(\r?\n|$)/.exec(
    text.slice(text.indexOf('\n-----BEGIN ')),
  )?.[1];
  const base64 = block !== undefined && /^[ \t]*\r?\n/.test(block) ? block.replace(/[ \t\r\n]/g, '') : undefined;
  const der = Buffer.from(base64 ?? '', 'base64');
  return der.toString('base64') === base64 ? der : fail('PEM block type must be CERTIFICATE REQUEST');
}

const matching = (pattern: RegExp) => (bytes: Buffer) => {
  const text = bytes.toString('latin1');
  return pattern.test(text) ? text : undefined;
};
const ascii = matching(/^\p{ASCII}*$/u);

function bmpText(bytes: Buffer): string | undefined {
  if (bytes.length % 2 !== 0) return undefined;
  const text = Buffer.from(bytes).swap16().toString('utf16le');
  return /[\0\ud800-\udfff]/.test(text) ? undefined : text;
}

/** The string types that Go reads, by tag. Undefined: the bytes are not of that type. */
const stringTypes: ReadonlyMap<number, (bytes: Buffer) => string | undefined> = new Map([
  [0x0c, (bytes: Buffer) => (isUtf8(bytes) ? bytes.toString('utf8') : undefined)],
  [0x12, matching(/^[0-9 ]*$/)], // NumericString
  [0x13, matching(/^[A-Za-z0-9 '()+,./:=?*&-]*$/)], // PrintableString
  [0x14, (bytes: Buffer) => bytes.toString('latin1')], // T61String
  [0x16, ascii], // IA5String
  [0x1e, bmpText],
]);

function textOf(value: DerValue | undefined): string {
  const text = value && stringTypes.get(value.tag)?.(value.content);
  return text ?? fail('x509: invalid subject: an attribute is no valid string; use UTF8String');
}

function subjectOf(name: DerValue | undefined): Subject {
  const attributes = membersOf(name)
    .flatMap((set) => membersOf(set, derTags.set))
    .map((attribute) => membersOf(attribute))
    .map(([type, value]) => ({ id: objectIdOf(type), value }));
  const entries = subjectAttributes.map(([field, arc]) => {
    const wanted = Buffer.from([0x55, 4, arc]).toString('hex');
    const values = attributes.filter(({ id }) => id === wanted).map(({ value }) => textOf(value));
    const isSingle = field === 'commonNames' || field === 'serialNumbers';
    return [field, isSingle ? values.slice(-1).filter((value) => value !== '') : values];
  });
  return Object.fromEntries(entries) as Subject;
}

function keyOf(value: DerValue | undefined): KeyObject {
  contentOf(value, derTags.sequence);
  try {
    return createPublicKey({ key: value!.encoded, format: 'der', type: 'spki' });
  } catch {
    // OpenSSL's reasons differ by version, and all are about the bytes.
    return fail('x509: malformed public key');
  }
}

const extensionRequestId = '2a864886f70d01090e';
export const alternativeNamesId = '551d11';
const firstContextTag = 0xa0;
const nameTypes: Readonly<Record<number, AlternativeName['type']>> = {
  129: 'email',
  130: 'dns',
  134: 'url',
  135: 'ip',
};

function alternativeNamesOf(attributes: DerValue | undefined): AlternativeName[] {
  const extensions = membersOf(attributes, firstContextTag)
    .map((attribute) => membersOf(attribute))
    .filter(([type]) => objectIdOf(type) === extensionRequestId)
    .flatMap(([, values]) => membersOf(values, derTags.set).slice(0, 1))
    .flatMap((list) => membersOf(list).map((extension) => membersOf(extension)));
  const ids = extensions.map(([id]) => objectIdOf(id));
  if (new Set(ids).size < ids.length) fail('x509: certificate request contains duplicate requested extensions');
  const [, second, third] = extensions[ids.indexOf(alternativeNamesId)] ?? [];
  if (second === undefined) return [];
  return readAlternativeNames(readDer(contentOf(second.tag === derTags.boolean ? third : second, derTags.octetString)));
}

/** Reads the value of the extension subjectAltName. */
export function readAlternativeNames(list: DerValue): AlternativeName[] {
  return membersOf(list).flatMap(({ tag, content }) => {
    const type = nameTypes[tag];
    if (type === undefined) return [];
    const value = type === 'ip' ? addressOf(content) : ascii(content);
    return { type, value: value ?? fail(`x509: a subjectAltName of type ${type} is malformed`) };
  });
}

function addressOf(bytes: Buffer): string | undefined {
  if (bytes.length !== 4 && bytes.length !== 16) return undefined;
  // An IPv4-mapped address is shown and signed as IPv4, as in Go.
  const address = bytesToNumber(bytes) >> 32n === 0xffffn ? bytes.subarray(12) : bytes;
  return address.length === 4 ? address.join('.') : formatIp({ family: 6, value: bytesToNumber(address) });
}

const rsaPssId = '2a864886f70d01010a';

/** The key type and the hash of each signature algorithm. RSA-PSS names its hash in its parameters. */
type Algorithms = Readonly<Record<string, readonly [keyType: string, hash?: string]>>;

const algorithms: Algorithms = {
  '2a864886f70d010105': ['rsa', 'sha1'],
  '2a864886f70d01010b': ['rsa', 'sha256'],
  '2a864886f70d01010c': ['rsa', 'sha384'],
  '2a864886f70d01010d': ['rsa', 'sha512'],
  [`${rsaPssId} 608648016503040201`]: ['rsa', 'sha256'],
  [`${rsaPssId} 608648016503040202`]: ['rsa', 'sha384'],
  [`${rsaPssId} 608648016503040203`]: ['rsa', 'sha512'],
  '2a8648ce3d0401': ['ec', 'sha1'],
  '2a8648ce3d040302': ['ec', 'sha256'],
  '2a8648ce3d040303': ['ec', 'sha384'],
  '2a8648ce3d040304': ['ec', 'sha512'],
  '2b6570': ['ed25519'],
};

const stubAlgorithms: Algorithms = {
  ...algorithms,
  '608648016503040311': ['ml-dsa-44'],
  '608648016503040312': ['ml-dsa-65'],
  '608648016503040313': ['ml-dsa-87'],
};

const wrongSignature: Readonly<Record<string, string>> = {
  rsa: 'crypto/rsa: verification error',
  ec: 'x509: ECDSA verification failure',
  ed25519: 'x509: Ed25519 verification failure',
};

function signatureProblem(
  signed: Buffer,
  key: KeyObject,
  algorithm: DerValue | undefined,
  bits: Buffer,
  known: Algorithms,
): string | undefined {
  const [type, parameters] = membersOf(algorithm);
  const id = objectIdOf(type);
  const isPss = id === rsaPssId;
  const pssHash = () => objectIdOf(membersOf(membersOf(membersOf(parameters)[0], firstContextTag)[0])[0]);
  const [keyType, hash] = own(known, isPss ? `${id} ${pssHash()}` : id) ?? [];
  if (keyType === undefined || keyType !== key.asymmetricKeyType) {
    return 'x509: cannot verify signature: algorithm unimplemented';
  }
  const signer = isPss ? { key, padding: constants.RSA_PKCS1_PSS_PADDING } : key;
  // The first byte of a bit string counts its unused bits.
  if (bits[0] === 0 && verify(hash, signed, signer, bits.subarray(1))) return undefined;
  return wrongSignature[keyType] ?? 'x509: verification failure';
}
