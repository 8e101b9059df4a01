// The files that the DNS responder answers from; docs/internals/dns.md has the format.
import { type Answer, encode } from 'dns-packet';
import { addressBytes } from '../lib/ip.ts';

/** What a name has. Without answers it exists, and every query for it gets NODATA. */
export interface NameRecords {
  /** Lower case, without the final dot. */
  readonly name: string;
  readonly answers: readonly Answer[];
  /** Sent with the answers of the type `for`. */
  readonly additionals?: { readonly for: 'SRV' | 'NS'; readonly records: readonly Answer[] };
}

const headerSize = 12;
const questionPointer = Buffer.from([0xc0, headerSize]);
const additionalFor = { NS: 2, SRV: 33 };

export const apexFile = '@';
export const upstreamsFile = '@upstreams';
export const serviceFile = (namespace: string, name: string): string => `${name}.${namespace}`;

/** The name of an address below `arpa`, and the file that has it: one for each value of the last byte. */
export function reverseNameOf(ip: string): { name: string; file: string } {
  const bytes = addressBytes(ip);
  if (bytes.length === 4) return { name: `${[...bytes].reverse().join('.')}.in-addr.arpa`, file: `@ptr-${bytes[3]}` };
  const nibbles = [...bytes.toString('hex')].reverse();
  return { name: `${nibbles.join('.')}.ip6.arpa`, file: `@ptr-${nibbles[0]}-${nibbles[1]}` };
}

export const isValidName = (name: string): boolean => name.length <= 253 && /^[\w-]{1,63}(\.[\w-]{1,63})*$/.test(name);

/** A name in wire format, one character for each byte. */
export const wireName = (name: string): string =>
  `${name
    .split('.')
    .map((label) => String.fromCharCode(label.length) + label)
    .join('')}\0`;

/** `answered`: the query type; by default the record's own. */
function encodeEntry(record: Answer, owner: string, answered?: number): Buffer {
  const whole = encode({ answers: [record] }).subarray(headerSize);
  const afterName = whole.subarray(record.name.length + 2);
  const bytes = record.name === owner ? Buffer.concat([questionPointer, afterName]) : whole;
  const header = Buffer.alloc(5);
  header.writeUInt16BE(answered ?? afterName.readUInt16BE(0), 0);
  header[2] = answered === undefined ? 0 : 1;
  header.writeUInt16BE(bytes.length, 3);
  return Buffer.concat([header, bytes]);
}

export function encodeBlock({ name, answers, additionals }: NameRecords): Buffer {
  const entries = Buffer.concat([
    ...answers.map((record) => encodeEntry(record, name)),
    ...(additionals?.records.map((record) => encodeEntry(record, name, additionalFor[additionals.for])) ?? []),
  ]);
  const wire = wireName(name);
  const header = Buffer.alloc(1 + wire.length + 4);
  header[0] = wire.length;
  header.write(wire, 1, 'latin1');
  header.writeUInt32BE(entries.length, 1 + wire.length);
  return Buffer.concat([header, entries]);
}

export const encodeZoneFile = (names: readonly NameRecords[]): Buffer => Buffer.concat(names.map(encodeBlock));

/** The blocks of a file by their names in wire format. Throws if it is damaged. */
export function blocksOf(file: Buffer): Map<string, Buffer> {
  const blocks = new Map<string, Buffer>();
  for (let at = 0; at < file.length; ) {
    const nameEnd = at + 1 + file[at]!;
    const end = nameEnd + 4 + file.readUInt32BE(nameEnd);
    if (end > file.length) throw new Error('a zone file is cut short');
    blocks.set(file.toString('latin1', at + 1, nameEnd), file.subarray(at, end));
    at = end;
  }
  return blocks;
}
