import { deepStrictEqual, equal } from 'node:assert/strict';
import { BlockList, isIP } from 'node:net';
import * as fc from 'fast-check';
import t from 'tap';
import {
  addressBytes,
  bytesToNumber,
  canonicalIp,
  formatIp,
  fullPrefix,
  IpRange,
  isIpv4Mapped,
  nthAddress,
  parseCidr,
  parseIp,
  parsePrefix,
  prefixContains,
} from './ip.ts';

t.test('addresses to bytes', async (t) => {
  const hex = (address: string) => addressBytes(address).toString('hex');
  t.equal(hex('10.96.0.1'), '0a600001');
  t.equal(hex('::1'), `${'0'.repeat(31)}1`);
  t.equal(hex('fd00:1::2:3'), 'fd000001000000000000000000020003');
  t.equal(hex('::ffff:10.0.0.1'), '00000000000000000000ffff0a000001');
  t.equal(hex('fe80::1%eth0'), 'fe800000000000000000000000000001');
  t.throws(() => addressBytes('nonsense'), /is not an IP address/);
});

t.test('prefixes', async (t) => {
  const range = (text: string) => {
    const prefix = parsePrefix(text);
    return prefix && `${prefix.first.toString('hex')}-${prefix.last.toString('hex')}`;
  };
  t.equal(range('10.1.2.3/8'), '0a000000-0affffff');
  t.equal(range('10.1.2.3/20'), '0a010000-0a010fff');
  t.equal(range('0.0.0.0/0'), '00000000-ffffffff');
  t.equal(range('10.1.2.3'), '0a010203-0a010203');
  for (const wrong of ['10.0.0.0/33', '10.0.0.0/-1', '10.0.0.0/', 'x/8', '10.0.0.0/8x'])
    t.equal(range(wrong), undefined, wrong);
  t.ok(prefixContains(parsePrefix('10.244.0.0/16')!, '10.244.7.9'));
  t.notOk(prefixContains(parsePrefix('10.244.0.0/16')!, '10.245.7.9'));
  t.notOk(prefixContains(parsePrefix('10.244.0.0/16')!, 'fd00::1'));
});

t.test('nthAddress counts from the network address', async (t) => {
  t.equal(nthAddress('10.96.0.0/12', 1), '10.96.0.1');
  t.equal(nthAddress('10.96.3.7/12', 10), '10.96.0.10');
  t.equal(nthAddress('255.255.255.0/24', 255), '255.255.255.255');
  t.equal(nthAddress('fd00::5/112', 10), 'fd00::a');
  t.throws(() => nthAddress('10.0.0.0/30', 4), RangeError);
});

t.test('CIDRs', async (t) => {
  t.strictSame(parseCidr('10.0.0.5/24'), { ip: { family: 4, value: 0x0a000005n }, prefixLength: 24, bits: 32 });
  for (const wrong of ['10.0.0.0', '10.0.0.0/', '10.0.0.0/33', '::/129', '10.0.0.0/8/8', '010.0.0.0/8', '::/+1']) {
    t.equal(parseCidr(wrong), undefined, wrong);
    t.throws(() => new IpRange(wrong), RangeError);
  }
});

t.test('zones, mapped addresses and text that is no address', async (t) => {
  t.equal(canonicalIp('FE80:0::1%eth0'), 'fe80::1');
  t.equal(canonicalIp('example.com'), 'example.com');
  const mapped = ['::ffff:10.0.0.1', '::10.0.0.1', '1::ffff:10.0.0.1', '10.0.0.1'];
  t.strictSame(
    mapped.map((text) => isIpv4Mapped(parseIp(text)!)),
    [true, false, false, false],
  );
});

/** Half of the groups are zero, so that runs of zeros compete for the `::`. */
const sparseIpv6 = fc
  .array(fc.oneof(fc.constant(0), fc.nat(0xffff)), { minLength: 8, maxLength: 8 })
  .map((groups) => groups.map((group) => group.toString(16).toUpperCase()).join(':'));
const anyAddress = fc.oneof(fc.ipV4(), fc.ipV6(), sparseIpv6).filter((text) => isIP(text) !== 0);

t.test('the canonical text is that of the URL parser, and parses back to the same address', async (t) => {
  const property = fc.property(anyAddress, (text) => {
    const ip = parseIp(text)!;
    equal(formatIp(ip), ip.family === 4 ? text : new URL(`http://[${text}]`).hostname.slice(1, -1));
    deepStrictEqual(parseIp(formatIp(ip)), ip);
    equal(bytesToNumber(addressBytes(text)), ip.value);
  });
  await t.resolves(fc.assert(property, { numRuns: 500 }));
});

t.test("IpRange, Prefix and Node's BlockList agree on what a CIDR contains", async (t) => {
  const property = fc.property(anyAddress, fc.nat(), fc.nat(), (text, anyLength, anyBit) => {
    const bits = fullPrefix(text);
    const length = anyLength % (bits + 1);
    const range = new IpRange(`${text}/${length}`);
    const prefix = parsePrefix(range.cidr)!;
    deepStrictEqual([prefix.first, prefix.last].map(bytesToNumber), [range.first, range.first + range.size - 1n]);

    const bit = anyBit % bits;
    const flipped = { family: range.family, value: parseIp(text)!.value ^ (1n << BigInt(bit)) };
    const isHostBit = bit < bits - length;
    const list = new BlockList();
    list.addSubnet(canonicalIp(text), length, `ipv${range.family}`);
    equal(list.check(formatIp(flipped), `ipv${range.family}`), isHostBit);
    equal(range.contains(flipped), isHostBit);
    equal(prefixContains(prefix, formatIp(flipped)), isHostBit);
  });
  await t.resolves(fc.assert(property, { numRuns: 500 }));
});

t.test('the parsers do not throw on damaged text', async (t) => {
  const insert = fc.constantFrom('', ':', '::', '.', '%', '%a.b:c', '/', '0', 'g', ' ');
  const property = fc.property(anyAddress, fc.nat(45), insert, (address, at, extra) => {
    const text = address.slice(0, at) + extra + address.slice(at + 1);
    equal(parseIp(text)?.family ?? 0, isIP(text));
    equal(parseCidr(`${text}/8`) !== undefined, isIP(text) !== 0);
    parsePrefix(text);
  });
  await t.resolves(fc.assert(property, { numRuns: 1000 }));
});
