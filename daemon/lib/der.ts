/** One value of ASN.1's Distinguished Encoding Rules (X.690). */
export interface DerValue {
  /** The identifier octet: class, form and number. */
  readonly tag: number;
  readonly content: Buffer;
  /** The whole encoding, including tag and length. */
  readonly encoded: Buffer;
}

/** Bytes that are not the expected DER. The messages begin as those of Go's `encoding/asn1` do. */
export class DerError extends Error {
  override readonly name = 'DerError';
}

export const derTags = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectId: 0x06,
  sequence: 0x30,
  set: 0x31,
} as const;

const maxLengthBytes = 4;

function readValue(bytes: Buffer, start: number): DerValue {
  const [tag, first] = [bytes[start], bytes[start + 1]];
  const lengthBytes = first === undefined || first < 0x80 ? 0 : first - 0x80;
  const contentStart = start + 2 + lengthBytes;
  if (tag === undefined || first === undefined || contentStart > bytes.length) {
    throw new DerError('asn1: syntax error: truncated tag or length');
  }
  if ((tag & 0x1f) === 0x1f) throw new DerError('asn1: structure error: unsupported tag');
  if (first === 0x80) throw new DerError('asn1: syntax error: indefinite length found (not DER)');
  if (lengthBytes > maxLengthBytes) throw new DerError('asn1: structure error: length too large');
  const length = lengthBytes === 0 ? first : bytes.readUIntBE(start + 2, lengthBytes);
  if (lengthBytes > 0 && (length < 0x80 || bytes[start + 2] === 0)) {
    throw new DerError('asn1: structure error: non-minimal length');
  }
  const end = contentStart + length;
  if (end > bytes.length) throw new DerError('asn1: syntax error: data truncated');
  return { tag, content: bytes.subarray(contentStart, end), encoded: bytes.subarray(start, end) };
}

/** The value that fills `bytes`. */
export function readDer(bytes: Buffer): DerValue {
  const value = readValue(bytes, 0);
  if (value.encoded.length < bytes.length) throw new DerError('asn1: syntax error: trailing data');
  return value;
}

/** The content of a value that must be present and have this tag. */
export function contentOf(value: DerValue | undefined, tag: number): Buffer {
  if (value === undefined) throw new DerError('asn1: syntax error: sequence truncated');
  if (value.tag !== tag) throw new DerError("asn1: structure error: tags don't match");
  return value.content;
}

/** The members of a constructed value, one level deep. */
export function membersOf(value: DerValue | undefined, tag: number = derTags.sequence): DerValue[] {
  const content = contentOf(value, tag);
  const members: DerValue[] = [];
  for (let at = 0; at < content.length; at += members.at(-1)!.encoded.length) members.push(readValue(content, at));
  return members;
}

/** An object identifier's content in hex. Padded arcs are refused, so each identifier has one spelling. */
export function objectIdOf(value: DerValue | undefined): string {
  const content = contentOf(value, derTags.objectId);
  const isPadded = content.some((byte, at) => byte === 0x80 && (content[at - 1] ?? 0) < 0x80);
  if (isPadded || (content.at(-1) ?? 0x80) >= 0x80) throw new DerError('asn1: syntax error: invalid object identifier');
  return content.toString('hex');
}

/** Encodes a value whose content is these parts, one after the other. */
export function encodeDer(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const digits: number[] = [];
  for (let rest = content.length; rest > 0; rest >>>= 8) digits.unshift(rest & 0xff);
  const length = content.length < 0x80 ? [content.length] : [0x80 + digits.length, ...digits];
  return Buffer.concat([Buffer.from([tag, ...length]), content]);
}
