import * as fc from 'fast-check';
import t from 'tap';
import { CertificateRequestError, readCertificateRequest } from './certificate-request.ts';
import {
  alternativeNames,
  attribute,
  der,
  hex,
  ids,
  pemOf,
  requestDer,
  specRequest,
  stringTags,
} from './testing/certificate-requests.ts';

const masters = 'system:masters';
const jane = attribute(ids.CN, 'jane');
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le').swap16();

t.test('a group is read in every string type that Go reads', async (t) => {
  const forms = {
    UTF8String: attribute(ids.O, masters),
    PrintableString: attribute(ids.O, masters, stringTags.printable),
    T61String: attribute(ids.O, masters, stringTags.t61),
    IA5String: attribute(ids.O, masters, stringTags.ia5),
    BMPString: attribute(ids.O, utf16(masters), stringTags.bmp),
    'a multi-valued RDN': [attribute(ids.OU, 'a'), attribute(ids.O, masters)],
  };
  for (const [form, group] of Object.entries(forms)) {
    t.same(readCertificateRequest(specRequest([group, jane])).subject.organizations, [masters], form);
  }
});

t.test('a subject that parsers could read in two ways is refused', async (t) => {
  const wide = Buffer.from([...masters].flatMap((letter) => [0, 0, 0, letter.charCodeAt(0)]));
  const forms = {
    'letters in a NumericString': attribute(ids.O, masters, stringTags.numeric),
    UniversalString: attribute(ids.O, wide, stringTags.universal),
    VisibleString: attribute(ids.O, masters, 26),
    'an octet string': attribute(ids.O, masters, 4),
    'a string in chunks': attribute(ids.O, der(12, Buffer.from(masters)), 0x2c),
    'overlong UTF-8': attribute(ids.O, Buffer.concat([hex('c1b3'), Buffer.from(masters.slice(1))])),
    'a terminated BMPString': attribute(ids.O, utf16(`${masters}\0`), stringTags.bmp),
  };
  for (const [form, group] of Object.entries(forms)) {
    t.throws(() => readCertificateRequest(specRequest([group, jane])), /x509: invalid subject/, form);
  }
  t.throws(() => readCertificateRequest(specRequest([attribute('5504800a', masters)])), /invalid object identifier/);
});

t.test('of several common names the last counts', async (t) => {
  const read = (...names: string[]) =>
    readCertificateRequest(specRequest(names.map((name) => attribute(ids.CN, name)))).subject.commonNames;
  t.same(read('a', 'b'), ['b']);
  t.same(read('a', ''), []);
});

t.test('only the first PEM block is a request', async (t) => {
  const [first, second] = [requestDer([jane]), requestDer([attribute(ids.CN, 'root')])];
  const read = (text: string) => readCertificateRequest(btoa(text)).subject.commonNames;
  t.same(read(pemOf(first) + pemOf(second)), ['jane']);
  t.same(read(`Some text\r\n${pemOf(first).replaceAll('\n', '\r\n')}`), ['jane']);
  t.same(read(pemOf(first).trim()), ['jane']);
  t.same(read(`x${pemOf(second)}${pemOf(first)}`), ['jane'], 'a block begins a line');
  for (const before of [
    pemOf(second, 'NEW CERTIFICATE REQUEST'),
    pemOf(second).replace('\n', '\nA: b\n\n'),
    pemOf(second).replace('\n', '\n!'),
    pemOf(second).replace('\n', ''),
    `${pemOf(second).trim()}x\n`,
  ]) {
    t.throws(() => read(before + pemOf(first)), /PEM block type must be CERTIFICATE REQUEST/);
  }
  t.throws(() => read(pemOf(Buffer.concat([first, second]))), /trailing data/);
});

t.test('alternative names', async (t) => {
  const read = (...extensions: Buffer[]) => readCertificateRequest(specRequest([jane], extensions)).names;
  const dns = der(0x82, Buffer.from('a.example'));
  const mapped = der(0x87, hex('00000000000000000000ffff0a000001'));
  t.same(
    read(alternativeNames(dns, der(0x88, hex('2a03')), mapped, der(0x87, hex('fd00'.padEnd(31, '0').concat('1'))))),
    [
      { type: 'dns', value: 'a.example' },
      { type: 'ip', value: '10.0.0.1' },
      { type: 'ip', value: 'fd00::1' },
    ],
  );
  t.throws(() => read(alternativeNames(), alternativeNames(dns)), /duplicate requested extensions/);
  t.throws(() => read(alternativeNames(der(0x87, hex('0a000000ff000000')))), /type ip is malformed/);
  t.throws(() => read(alternativeNames(der(0x82, Buffer.from('ä')))), /type dns is malformed/);
});

t.test('a damaged request is refused with a reason, or says what it said', async (t) => {
  const whole = requestDer([attribute(ids.O, 'team'), jane], [alternativeNames(der(0x82, Buffer.from('a')))]);
  const read = (bytes: Buffer) => {
    const { subject, names } = readCertificateRequest(btoa(pemOf(bytes)));
    return JSON.stringify([subject, names]);
  };
  const property = fc.property(fc.nat(whole.length - 1), fc.nat(255), (at, byte) => {
    try {
      return read(Buffer.from(whole).fill(byte, at, at + 1)) === read(whole);
    } catch (error) {
      return error instanceof CertificateRequestError;
    }
  });
  await t.resolves(fc.assert(property, { numRuns: 500 }));
});
