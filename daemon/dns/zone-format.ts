// The files that the DNS responder answers from. A file is replaced by a rename, and read for each
// query. After an upgrade the old responder reads the new files for a moment, so a new format needs
// other file names.
//
// - `<service>.<namespace>`: the Service's name, and all names below it.
// - `<namespace>`: empty. The responder derives `a-b-c-d.<namespace>.pod` from the query.
// - `@ptr-<n>`: the reverse names of all addresses whose last byte is n. For IPv6, n is
//   `<low nibble>-<high nibble>`.
// - `@`: the SOA, and the domain's other own names. It is written last. Until it exists, a missing
//   name is SERVFAIL rather than NXDOMAIN.
// - `@upstreams`: the host's resolvers, one in a line, without those that point back to this
//   server.
// - `@rules`: what the ConfigMap `coredns-custom` says, and `template` lines for the nodes' names
//   (see native/dns/rules.h). It is left as it is until the API or the checkpoint has been read.
//
// A file of names is a sequence of blocks. Numbers are big-endian, and names are in lower case and
// wire format.
//
//   block:  u8 size of name, name, u32 size of entries, entries
//   entry:  u16 query type, u8 section (0: answer, 1: additional), u16 size of record, record
//
// A record is in wire format. A record of the block's own name begins with a compression pointer to
// the question. A name without entries for a query's type is NODATA.
import { addressBytes } from '../lib/ip.ts';

export type Answer = { readonly name: string; readonly ttl: number } & (
  | { readonly type: 'A' | 'AAAA' | 'CNAME' | 'NS' | 'PTR' | 'TXT'; readonly data: string }
  | { readonly type: 'SRV'; readonly data: { priority: number; weight: number; port: number; target: string } }
  | { readonly type: 'SOA'; readonly data: { mname: string; rname: string; numbers: readonly number[] } }
);

/** The DNS records of a name. Without answers the name still exists, and every query for it gets NODATA. */
export interface NameRecords {
  /** Lower case, without the final dot. */
  readonly name: string;
  readonly answers: readonly Answer[];
  /** Sent with the answers of the type `for`. */
  readonly additionals?: { readonly for: 'SRV' | 'NS'; readonly records: readonly Answer[] };
}

// Bytes are put together as strings with a character for each: a Buffer for every record would take several times as long.
const u16 = (value: number): string => String.fromCharCode((value >> 8) & 255, value & 255);
const u32 = (value: number): string => u16(value >>> 16) + u16(value);
const sized = (text: string): string => String.fromCharCode(text.length) + text;

export const typeCodes = { A: 1, NS: 2, CNAME: 5, SOA: 6, PTR: 12, TXT: 16, AAAA: 28, SRV: 33 };
const classIn = u16(1);
const questionPointer = '\xc0\x0c';

export const apexFile = '@';
export const upstreamsFile = '@upstreams';
export const rulesFile = '@rules';
export const serviceFile = (namespace: string, name: string): string => `${name}.${namespace}`;

/** The name of an address below `arpa`, and the file that has it: one for each value of the last byte. */
export function reverseNameOf(ip: string): { name: string; file: string } {
  const bytes = addressBytes(ip);
  if (bytes.length === 4) return { name: `${[...bytes].reverse().join('.')}.in-addr.arpa`, file: `@ptr-${bytes[3]}` };
  const nibbles = [...bytes.toString('hex')].reverse();
  return { name: `${nibbles.join('.')}.ip6.arpa`, file: `@ptr-${nibbles[0]}-${nibbles[1]}` };
}

export const isValidName = (name: string): boolean => name.length <= 253 && /^[\w-]{1,63}(\.[\w-]{1,63})*$/.test(name);

export const wireName = (name: string): string => `${name.split('.').map(sized).join('')}\0`;

function encodeData({ type, data }: Answer): string {
  if (type === 'SRV') return u16(data.priority) + u16(data.weight) + u16(data.port) + wireName(data.target);
  if (type === 'SOA') return wireName(data.mname) + wireName(data.rname) + data.numbers.map(u32).join('');
  if (type === 'A' || type === 'AAAA') return addressBytes(data).toString('latin1');
  return type === 'TXT' ? sized(data) : wireName(data);
}

/** `additionalFor`: the query type whose answers it goes with. Absent: it is an answer itself. */
function encodeEntry(record: Answer, owner: string, additionalFor?: Answer['type']): string {
  const data = encodeData(record);
  const name = record.name === owner ? questionPointer : wireName(record.name);
  const bytes = name + u16(typeCodes[record.type]) + classIn + u32(record.ttl) + u16(data.length) + data;
  return (
    u16(typeCodes[additionalFor ?? record.type]) +
    (additionalFor === undefined ? '\0' : '\x01') +
    u16(bytes.length) +
    bytes
  );
}

function encodeBlock({ name, answers, additionals }: NameRecords): string {
  let entries = '';
  for (const record of answers) entries += encodeEntry(record, name);
  for (const record of additionals?.records ?? []) entries += encodeEntry(record, name, additionals?.for);
  return sized(wireName(name)) + u32(entries.length) + entries;
}

export const encodeZoneFile = (names: readonly NameRecords[]): Buffer =>
  Buffer.from(names.map(encodeBlock).join(''), 'latin1');

/** The blocks of a file by their names in wire format. Throws if it is damaged. */
export function blocksOf(file: Buffer): Map<string, Buffer> {
  const blocks = new Map<string, Buffer>();
  for (let at = 0; at < file.length;) {
    const nameEnd = at + 1 + file[at]!;
    const end = nameEnd + 4 + file.readUInt32BE(nameEnd);
    if (end > file.length) throw new Error('a zone file is cut short');
    blocks.set(file.toString('latin1', at + 1, nameEnd), file.subarray(at, end));
    at = end;
  }
  return blocks;
}
