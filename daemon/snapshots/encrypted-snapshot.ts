// The file format of a snapshot that is encrypted with a password. docs/internals/store-format.md describes it.
//
// Like a plain snapshot, the file is whole blocks of 512 bytes, followed by their SHA-256. So damage is found without
// the password, and the retention of release 0.6.0 does not delete the file as an interrupted upload.
import { createCipheriv, createDecipheriv, createHash, randomBytes, scrypt } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { hasSnapshotSize, SnapshotFileError } from '../store/snapshot/snapshot-file.ts';
import type { SnapshotOrigin } from './label.ts';
import type { SnapshotPassword } from './snapshot-password.ts';

const magic = Buffer.from('balsa encrypted snapshot\n');
const currentFormat = 1;
const headerBytes = 1024;
const blockBytes = 512;
const chunkBytes = 64 * 1024;
const tagBytes = 16;
const checksumBytes = 32;
const paddingStart = 0x80;
/** Takes 32 MiB. The format fixes the cost, so that a file cannot choose it. */
const scryptCost = { N: 2 ** 15, r: 8, p: 3, maxmem: 64 * 2 ** 20 };

type Bytes = AsyncIterable<Uint8Array>;

/** The part of the file that can be read without the password. */
export interface EncryptionHeader extends SnapshotOrigin {
  readonly format: number;
  readonly version: string;
  /** The setting that the password came from. */
  readonly setting: SnapshotPassword['setting'];
  readonly salt: string;
  /** Tells a wrong password from a changed file. */
  readonly check: string;
}

interface DerivedKey {
  readonly key: Buffer;
  readonly check: string;
}

/** A file is read back after it is written, and its key is slow to derive on purpose. */
let lastDerived: { readonly password: string; readonly salt: string; readonly derived: DerivedKey } | undefined;

async function deriveKey(password: string, salt: string): Promise<DerivedKey> {
  if (lastDerived?.salt === salt && lastDerived.password === password) return lastDerived.derived;

  const { promise, resolve, reject } = Promise.withResolvers<Buffer>();
  scrypt(password.normalize('NFC'), Buffer.from(salt, 'hex'), 48, scryptCost, (error, bytes) =>
    error ? reject(error) : resolve(bytes),
  );
  const bytes = await promise;
  const derived = { key: bytes.subarray(0, 32), check: bytes.subarray(32).toString('hex') };
  lastDerived = { password, salt, derived };
  return derived;
}

export const opensWith = async (header: EncryptionHeader, password: string): Promise<boolean> =>
  (await deriveKey(password, header.salt)).check === header.check;

/** Each file has a key of its own. The nonce binds a chunk to its place, so that none can be moved or cut off. */
function nonceOf(index: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUIntBE(index, 5, 6);
  nonce[11] = isLast ? 1 : 0;
  return nonce;
}

export async function* encryptSnapshot(
  plain: Bytes,
  password: SnapshotPassword,
  { version, takenAt, server, schedule }: Pick<EncryptionHeader, 'version' | 'takenAt' | 'server' | 'schedule'>,
): AsyncGenerator<Buffer> {
  const salt = randomBytes(16).toString('hex');
  const { key, check } = await deriveKey(password.text, salt);
  const fields = { format: currentFormat, version, takenAt, server, schedule, setting: password.setting, salt, check };
  const header = Buffer.alloc(headerBytes, ' ');
  header.write(`${magic}${JSON.stringify(fields satisfies EncryptionHeader)}`);
  const checksum = createHash('sha256').update(header);
  yield header;

  let index = 0;
  function seal(bytes: Buffer, isLast: boolean): Buffer {
    const cipher = createCipheriv('aes-256-gcm', key, nonceOf(index++, isLast)).setAAD(header);
    const chunk = Buffer.concat([cipher.update(bytes), cipher.final(), cipher.getAuthTag()]);
    checksum.update(chunk);
    return chunk;
  }

  const plainBytes = chunkBytes - tagBytes;
  let pending = Buffer.alloc(0);
  for await (const bytes of plain) {
    pending = Buffer.concat([pending, bytes]);
    for (; pending.length >= plainBytes; pending = pending.subarray(plainBytes))
      yield seal(pending.subarray(0, plainBytes), false);
  }

  const padded = Buffer.alloc(Math.ceil((pending.length + 1 + tagBytes) / blockBytes) * blockBytes - tagBytes);
  padded[pending.copy(padded)] = paddingStart;
  yield seal(padded, true);
  yield checksum.digest();
}

/** Reads only the first bytes. */
export async function isEncrypted(content: Bytes): Promise<boolean> {
  let start = Buffer.alloc(0);
  for await (const bytes of content) {
    start = Buffer.concat([start, bytes]);
    if (start.length >= magic.length) break;
  }
  return start.subarray(0, magic.length).equals(magic);
}

/** Yields the header, and then each chunk. The last one comes only if the file's size and checksum are right. */
async function* partsOf(content: Bytes): AsyncGenerator<{ bytes: Buffer; isLast: boolean }> {
  const checksum = createHash('sha256');
  let pending = Buffer.alloc(0);
  let size = 0;
  let partBytes = headerBytes;
  for await (const bytes of content) {
    size += bytes.length;
    pending = Buffer.concat([pending, bytes]);
    while (pending.length > partBytes + checksumBytes) {
      checksum.update(pending.subarray(0, partBytes));
      yield { bytes: pending.subarray(0, partBytes), isLast: false };
      pending = pending.subarray(partBytes);
      partBytes = chunkBytes;
    }
  }

  if (!hasSnapshotSize(size) || size <= headerBytes + checksumBytes)
    throw new SnapshotFileError(`${size} bytes are not a whole snapshot: its checksum is missing`);
  const last = pending.subarray(0, -checksumBytes);
  if (!checksum.update(last).digest().equals(pending.subarray(-checksumBytes)))
    throw new SnapshotFileError('the checksum does not match: it is damaged');
  yield { bytes: last, isLast: true };
}

const changedError = (): Error => new SnapshotFileError('it was changed after it was encrypted: use another snapshot');

function parseHeader(bytes: Buffer): EncryptionHeader {
  let header: EncryptionHeader | null;
  try {
    header = JSON.parse(bytes.subarray(magic.length).toString());
  } catch {
    throw changedError();
  }
  if (typeof header?.format === 'number' && header.format > currentFormat)
    throw new SnapshotFileError(`it is encrypted in format ${header.format}: use a newer balsactl`);
  if (typeof header?.salt !== 'string') throw changedError();
  return header;
}

/**
 * Yields the plain snapshot. Throws SnapshotFileError at the first chunk that is not authentic, so use the bytes only
 * when all have come.
 */
export async function* decryptSnapshot(content: Bytes, password: string): AsyncGenerator<Buffer> {
  let opened: { header: Buffer; key: Buffer } | undefined;
  let index = 0;
  for await (const { bytes, isLast } of partsOf(content)) {
    if (opened === undefined) {
      const header = parseHeader(bytes);
      const { key, check } = await deriveKey(password, header.salt);
      if (check !== header.check) throw new SnapshotFileError('the password is wrong');
      opened = { header: Buffer.from(bytes), key };
      continue;
    }

    const decipher = createDecipheriv('aes-256-gcm', opened.key, nonceOf(index++, isLast), { authTagLength: tagBytes });
    decipher.setAAD(opened.header).setAuthTag(bytes.subarray(-tagBytes));
    const plain = decipher.update(bytes.subarray(0, -tagBytes));
    try {
      decipher.final();
    } catch {
      throw changedError();
    }
    yield isLast ? plain.subarray(0, plain.lastIndexOf(paddingStart)) : plain;
  }
}

const naming = (path: string, error: unknown): unknown =>
  error instanceof SnapshotFileError ? new SnapshotFileError(`${path}: ${error.message}`) : error;

/** `decryptSnapshot` for a file, which its errors name. */
export async function* decryptFile(path: string, password: string): AsyncGenerator<Buffer> {
  try {
    yield* decryptSnapshot(createReadStream(path), password);
  } catch (error) {
    throw naming(path, error);
  }
}

/**
 * Verifies the checksum of an encrypted file, and returns its header, which only decryption authenticates. Returns
 * undefined for any other file. Throws SnapshotFileError, which names the file.
 */
export async function encryptionHeaderOf(path: string): Promise<EncryptionHeader | undefined> {
  if (!(await isEncrypted(createReadStream(path)))) return undefined;
  try {
    let header: Buffer | undefined;
    for await (const { bytes } of partsOf(createReadStream(path))) header ??= bytes;
    return parseHeader(header!);
  } catch (error) {
    throw naming(path, error);
  }
}
