import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { decode, encode } from 'dns-packet';
import * as fc from 'fast-check';
import t from 'tap';
import { endpointslices, services } from '../apimachinery/types/resources.ts';
import { frame, nextPort, ownAddress, question, TestDns } from './testing/test-dns.ts';

// What the responder says on the wire.

const many = Array.from({ length: 200 }, (_, index) => `10.244.${index >> 8}.${index & 255}`);
const web = 'web.default.svc.cluster.local';
const manyName = 'many.default.svc.cluster.local';

async function startCluster(t, upstreams: readonly string[] = []) {
  const dns = new TestDns(t);
  const specs = {
    web: { clusterIP: '10.96.0.20', clusterIPs: ['10.96.0.20'], ports: [{ name: 'http', port: 80 }] },
    many: { clusterIP: 'None', ports: [{ name: 'http', port: 80 }] },
    alias: { type: 'ExternalName', externalName: 'www.example.com' },
    cdn: { type: 'ExternalName', externalName: 'compressed.example.com' },
  };
  for (const [name, spec] of Object.entries(specs))
    dns.client.seed(services, { metadata: { name, namespace: 'default' }, spec });
  dns.client.seed(endpointslices, {
    metadata: { name: 'many', namespace: 'default', labels: { 'kubernetes.io/service-name': 'many' } },
    addressType: 'IPv4',
    ports: [{ name: 'http', port: 80, protocol: 'TCP' }],
    endpoints: many.map((ip) => ({ addresses: [ip] })),
  });
  await (await dns.start({ upstreams })).synced;
  return dns;
}

/** A resolver on loopback. `respond` returns the messages to send for a query. */
async function startUpstream(t, respond: (query, protocol: string, bytes: Buffer) => Buffer[]): Promise<string> {
  const port = nextPort();
  const udp = createSocket('udp4', (message, from) => {
    for (const response of respond(decode(message), 'udp', message)) udp.send(response, from.port, from.address);
  });
  const tcp = createServer((socket) =>
    socket.once('data', (data) =>
      socket.end(Buffer.concat(respond(decode(data.subarray(2)), 'tcp', data.subarray(2)).map(frame))),
    ),
  );
  await Promise.all([once(udp.bind(port, ownAddress), 'listening'), once(tcp.listen(port, ownAddress), 'listening')]);
  t.teardown(() => {
    udp.close();
    tcp.close();
  });
  return `${ownAddress}#${port}`;
}

const responseTo = ({ id, questions }, ips: string[], flags = 0): Buffer =>
  encode({
    type: 'response',
    id,
    flags,
    questions,
    answers: ips.map((data) => ({ name: questions[0].name, type: 'A', ttl: 60, data })),
  });

const dns = await startCluster(t);

t.test('an answer repeats id, question and its case, and is authoritative', async (t) => {
  const answer = await dns.ask('WeB.default.svc.Cluster.local');
  t.match(answer, { id: 4242, type: 'response', rcode: 'NOERROR', flag_aa: true, flag_ra: true, flag_rd: true });
  t.match(answer.questions, [{ name: 'WeB.default.svc.Cluster.local', type: 'A' }]);
  t.match(answer.answers, [{ name: 'WeB.default.svc.Cluster.local', type: 'A', data: '10.96.0.20', ttl: 30 }]);
});

t.test('what does not fit a datagram is cut and marked; over TCP it comes whole', async (t) => {
  const small = await dns.udp([question(manyName, 'A')]);
  t.ok(small.length <= 512);
  t.ok(decode(small).flag_tc);
  const large = await dns.udp([question(manyName, 'A', { udpPayloadSize: 4096 })]);
  t.ok(large.length > 512 && large.length <= 1232);
  t.ok(decode(large).flag_tc);
  const whole = await dns.ask(manyName, 'A', 'tcp');
  t.notOk(whole.flag_tc);
  t.equal(whole.answers?.length, 200);
});

t.test('queries that are pipelined over TCP are all answered, though the client reads late', async (t) => {
  const responses = await dns.tcp(Buffer.concat(Array.from({ length: 500 }, () => frame(question(manyName, 'SRV')))));
  t.equal(responses.length, 500);
  t.equal(decode(responses.at(-1)).answers.length, 200);
});

t.test('clients that take the first address are spread over the endpoints', async (t) => {
  const firsts = new Set<unknown>();
  for (let count = 0; count < 50; count++) firsts.add((await dns.ask(manyName, 'A', 'tcp')).answers[0].data);
  // That 50 draws of 200 all meet fewer than 10 does not happen.
  t.ok(firsts.size > 10);
});

t.test('EDNS is answered with EDNS; a version of the future is refused', async (t) => {
  t.equal((await dns.ask(web)).additionals?.length, 0);
  const edns = decode(await dns.udp([question(web, 'A', { udpPayloadSize: 1232 })]));
  t.match(edns.additionals, [{ type: 'OPT', udpPayloadSize: 1232 }]);
  const future = await dns.udp([question(web, 'A', { udpPayloadSize: 1232, ednsVersion: 1 })]);
  t.match(decode(future).additionals, [{ type: 'OPT', extendedRcode: 1 }], 'BADVERS is 16: its high bits are in OPT');
  t.match(await dns.ask('cluster.local', 'AXFR', 'tcp'), { rcode: 'REFUSED' });
});

t.test('the upstream is asked once, and its answer is cached', async (t) => {
  let asked = 0;
  const upstream = await startUpstream(t, (query) => {
    asked++;
    return [responseTo(query, ['192.0.2.7'])];
  });
  const dns = await startCluster(t, [upstream]);
  for (const name of ['www.example.com', 'WWW.example.com', 'www.example.com'])
    t.match(await dns.ask(name), {
      id: 4242,
      rcode: 'NOERROR',
      questions: [{ name }],
      answers: [{ data: '192.0.2.7' }],
    });
  t.equal(asked, 1);
  t.match((await dns.ask('alias.default.svc.cluster.local')).answers, [
    { type: 'CNAME', data: 'www.example.com' },
    { name: 'www.example.com', type: 'A', data: '192.0.2.7' },
  ]);
  const metrics = await dns.dns.metrics();
  t.match(metrics, /coredns_cache_hits_total\{.*type="success".*\} 3/);
  t.match(metrics, /coredns_dns_requests_total\{.*zone="cluster.local\.".*type="A"\} 1/);
  t.match(metrics, /^coredns_dns_request_duration_seconds_bucket\{.*zone="\.",le="\+Inf"\} 3$/m);
  t.match(metrics, /^coredns_panics_total 0$/m);
});

t.test('forged, truncated and compressed responses of an upstream', async (t) => {
  const upstream = await startUpstream(t, (query, protocol, bytes) => {
    const [{ name }] = query.questions;
    if (name === 'large.example.com')
      return [protocol === 'udp' ? responseTo(query, [], 0x200) : responseTo(query, many)];
    if (name === 'compressed.example.com') {
      // CNAME edge.<question>, and that name's address; all by pointers.
      const target = (bytes.length + 12).toString(16);
      const records = `c00c000500010000003c0007${'04'}65646765c00cc0${target}000100010000003c0004c0000209`;
      const response = Buffer.concat([bytes, Buffer.from(records, 'hex')]);
      response.writeUInt16BE(0x8180, 2);
      response.writeUInt16BE(2, 6);
      return [response];
    }
    return [
      responseTo({ ...query, id: query.id ^ 1 }, ['192.0.2.66']),
      responseTo({ ...query, questions: [{ name: 'other.example.com', type: 'A' }] }, ['192.0.2.66']),
      responseTo(query, ['192.0.2.7']),
    ];
  });
  // The first one's port is closed.
  const dns = await startCluster(t, [`${ownAddress}#${nextPort()}`, upstream]);
  t.match((await dns.ask('forged.example.com')).answers, [{ data: '192.0.2.7' }]);
  t.match(await dns.ask('large.example.com'), { flag_tc: true, rcode: 'NOERROR' });
  t.equal((await dns.ask('large.example.com', 'A', 'tcp')).answers.length, 200);
  t.match((await dns.ask('cdn.default.svc.cluster.local')).answers, [
    { type: 'CNAME', data: 'compressed.example.com' },
    { name: 'compressed.example.com', type: 'CNAME', data: 'edge.compressed.example.com' },
    { name: 'edge.compressed.example.com', type: 'A', data: '192.0.2.9' },
  ]);
});

t.test('a client gets nothing that was meant for another, nor the same first address', async (t) => {
  const opt = (...options) => ({ type: 'OPT', name: '.', udpPayloadSize: 1232, options });
  const cookie = { code: 10, data: Buffer.alloc(8, 1) };
  const extendedError = { code: 15, data: Buffer.from([0, 3]) };
  const received = [];
  const upstream = await startUpstream(t, (query) => {
    received.push(query);
    return [
      encode({
        ...decode(responseTo(query, many.slice(0, 20), query.flags)),
        additionals: [opt(cookie, extendedError)],
      }),
    ];
  });
  const dns = await startCluster(t, [upstream]);
  const ask = async (flags: number, ...more) =>
    decode(
      await dns.udp([
        encode({ flags, questions: [{ name: 'a.example', type: 'A' }], additionals: [opt(cookie), ...more] }),
      ]),
    );
  const [checkingDisabled, authenticData] = [0x10, 0x20];
  for (const flags of [checkingDisabled, authenticData, 0, 0])
    t.match(await ask(flags), { flags, additionals: [{ options: { length: 1, 0: { code: 15 } } }] });
  const firsts = new Set();
  for (let count = 0; count < 20; count++) firsts.add((await ask(0)).answers[0].data);
  t.ok(firsts.size > 1);
  t.strictSame(
    received.map(({ additionals }) => additionals[0].options),
    [[], [], []],
  );
  for (const _ of [1, 2]) await ask(0, { type: 'TSIG', name: 'key', data: Buffer.alloc(20) });
  t.strictSame(
    received.slice(3).map(({ additionals }) => additionals[1].type),
    ['TSIG', 'TSIG'],
    'signed queries are relayed, each time',
  );
});

t.test('a client without TCP gets the addresses that fit, from the first upstream that has any', async (t) => {
  const failing = await Promise.all([5, 2].map((code) => startUpstream(t, (query) => [responseTo(query, [], code)])));
  const upstream = await startUpstream(t, (query, protocol) => {
    const [{ name }] = query.questions;
    if (protocol === 'udp') return [responseTo(query, many.slice(0, 3), 0x200)];
    return name === 'no-tcp.example' ? [] : [responseTo(query, many.slice(0, 25))];
  });
  const dns = await startCluster(t, [...failing, upstream]);
  t.match(await dns.ask('www.example.com'), { flag_tc: true, answers: { length: 15 } });
  t.match(await dns.ask('alias.default.svc.cluster.local'), { flag_tc: false, answers: { length: 26 } }, 'compressed');
  t.match(await dns.ask('no-tcp.example'), { flag_tc: true, answers: { length: 3 } });
  t.match(await dns.ask('no-tcp.example', 'A', 'tcp'), { rcode: 'SERVFAIL' });
});

t.test("an ExternalName has its target's code and SOA", async (t) => {
  const authorities = [{ name: 'example.com', type: 'SOA', ttl: 9, data: { mname: 'a', rname: 'b', minimum: 9 } }];
  const upstream = await startUpstream(t, (query) => [encode({ ...query, type: 'response', flags: 3, authorities })]);
  const response = await (await startCluster(t, [upstream])).ask('alias.default.svc.cluster.local');
  t.match(response, { rcode: 'NXDOMAIN', answers: [{ type: 'CNAME' }], authorities });
});

t.test('without an upstream that answers, outside names fail', async (t) => {
  const silent = await startUpstream(t, () => []);
  for (const upstreams of [[], [`${ownAddress}#${nextPort()}`], [silent]])
    t.match(await (await startCluster(t, upstreams)).ask('example.com'), { rcode: 'SERVFAIL' });
});

t.test('clients whose queries hang leave forwarding to the others', async (t) => {
  const upstream = await startUpstream(t, (query) =>
    query.questions[0].name === 'quick.example' ? [responseTo(query, ['192.0.2.7'])] : [],
  );
  const dns = await startCluster(t, [upstream]);
  for (const client of ['127.0.0.2', '127.0.0.3', '127.0.0.4'])
    for (let batch = 0; batch < 5; batch++) {
      const hanging = Array.from({ length: 100 }, (_, index) => question(`${index}.${batch}.slow.example`, 'A'));
      await dns.udp([...hanging, question(web, 'A')], client);
    }
  t.match(await dns.ask('quick.example'), { rcode: 'NOERROR' });
});

t.test('responses and scraps get no response; malformed queries an error', async (t) => {
  const reply = question('example.com', 'A');
  reply[2] = 0x81;
  // Responses come in order, so the first would be theirs.
  const first = await dns.udp([Buffer.alloc(0), Buffer.alloc(11), reply, question(web, 'A')]);
  t.match(decode(first).questions, [{ name: web }], 'or two servers would answer each other for ever');
  t.equal((await dns.udp([Buffer.from('1234010000000000000000000', 'hex')]))[3] & 0xf, 1);
  const update = question('example.com', 'A');
  update[2] = 0x28;
  t.equal((await dns.udp([update]))[3] & 0xf, 4);
});

t.test('no bytes make the responder fail, loop or answer more than was allowed', async (t) => {
  const marker = question(web, 'A');
  const check = async (message: Uint8Array) => {
    const { length } = await dns.udp([Buffer.from(message), marker]);
    return length >= 12 && length <= 1232;
  };
  await fc.assert(fc.property(fc.uint8Array({ maxLength: 600 }), check), { numRuns: 2000 });
  // Damage in otherwise right queries gets further.
  const base = question('_http._tcp.many.default.svc.cluster.local', 'SRV', { udpPayloadSize: 4096 });
  const damage = fc.array(fc.tuple(fc.nat(base.length - 1), fc.nat(255)), { minLength: 1, maxLength: 6 });
  await fc.assert(
    fc.property(damage, fc.nat(base.length), async (changes, cut) => {
      const message = Buffer.from(base.subarray(0, cut === 0 ? base.length : cut));
      for (const [offset, value] of changes) if (offset < message.length) message[offset] = value;
      message[2] = 1;
      return check(message);
    }),
    { numRuns: 4000 },
  );
  const counts = (await dns.dns.metrics()).match(/^coredns_dns_requests_total.*proto="tcp".*type="SRV"\} 500$/m);
  t.ok(counts, 'it is still the first process');
});
