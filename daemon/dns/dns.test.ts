import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { chmodSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import * as fc from 'fast-check';
import t from 'tap';
import { endpointslices, namespaces, services } from '../apimachinery/types/resources.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { ManualReachability } from '../client/testing/manual-reachability.ts';
import { createLogger } from '../lib/logger.ts';
import { processesWith } from '../lib/processes.ts';
import { eventually, soon } from '../lib/testing/eventually.ts';
import { startDns } from './dns.ts';
import { dnsDirectory } from './responder.ts';
import { question, TestDns } from './testing/test-dns.ts';
import { blocksOf } from './zone-format.ts';
import { ZoneWriter } from './zone-writer.ts';

// The responder's life beside balsad's, and the zone as the cluster changes.

const logger = createLogger('test', 'silent');
const service = (name: string, clusterIP: string) => ({
  metadata: { name, namespace: 'default' },
  spec: { clusterIP },
});
const addressOf = async (dns: TestDns, name: string, protocol: 'udp' | 'tcp' = 'udp') => {
  const { rcode, answers } = await dns.ask(`${name}.default.svc.cluster.local`, 'A', protocol);
  return answers[0]?.data ?? rcode;
};
const pidsOf = (dns: TestDns) => processesWith((args) => args[1] === dnsDirectory(dns.runDir));

async function startWithWeb(t) {
  const dns = new TestDns(t);
  dns.client.seed(services, service('web', '10.96.0.20'));
  await (await dns.start()).synced;
  return dns;
}

/** An API that never answers. */
const unreachable = () => Object.assign(new FakeClient(), { list: () => Promise.reject(new Error('no server')) });

t.test('until the cluster has been read, its names fail rather than not exist', async (t) => {
  const dns = new TestDns(t);
  await dns.start({ client: unreachable() });
  t.equal(await addressOf(dns, 'web'), 'SERVFAIL');
});

t.test('the responder goes on without balsad or without a server, and is adopted and brought up to date', async (t) => {
  const dns = await startWithWeb(t);
  const pids = pidsOf(dns);
  await dns.dns.stop();
  await dns.client.delete(services, { namespace: 'default', name: 'web' });
  await dns.client.create(services, service('new', '10.96.0.21'));
  t.equal(await addressOf(dns, 'web'), '10.96.0.20');
  const cutOff = await dns.start({ client: unreachable() });
  await cutOff.stop();
  await cutOff.synced;
  t.equal(await addressOf(dns, 'web'), '10.96.0.20');
  await (await dns.start()).synced;
  t.strictSame([await addressOf(dns, 'web'), await addressOf(dns, 'new')], ['NXDOMAIN', '10.96.0.21']);
  t.strictSame(pidsOf(dns), pids);
  await dns.client.delete(services, { namespace: 'default', name: 'new' });
  await soon('a change is served', async () => (await addressOf(dns, 'new')) === 'NXDOMAIN');
});

t.test('another version takes the sockets over, and no query is lost', async (t) => {
  const dns = await startWithWeb(t);
  const [old] = pidsOf(dns);
  // Bytes behind an ELF file change only its hash.
  const program = join(
    t.testdir({ 'balsa-dns': Buffer.concat([readFileSync(`/proc/${old}/exe`), Buffer.from('2')]) }),
    'balsa-dns',
  );
  chmodSync(program, 0o755);
  const answers = new Set();
  let isDone = false;
  const clients = ['udp', 'udp', 'udp', 'tcp'].map(async (protocol) => {
    while (!isDone) answers.add(await addressOf(dns, 'web', protocol).catch(String));
  });
  await dns.start({ program });
  await soon('the old one has ended', () => !pidsOf(dns).includes(old));
  isDone = true;
  await Promise.all(clients);
  t.strictSame([...answers], ['10.96.0.20']);
  const [now] = pidsOf(dns);
  await dns.dns.stop();

  const broken = await startDns({
    ...dns,
    clusterDomain: 'cluster.local',
    provideService: false,
    upstreams: [],
    program: '/bin/false',
    logger,
  });
  t.match(await soon('the failure is reported', () => broken.problem()), /did not start: it ended with exit code 1/);
  await broken.stop();
  t.strictSame(pidsOf(dns), [now], 'a version that cannot start leaves the last one serving');
  t.equal(await addressOf(dns, 'web'), '10.96.0.20');
});

t.test('a responder that is killed, or whose files are removed, comes back', async (t) => {
  const dns = await startWithWeb(t);
  const remove = (path: string) => () => rmSync(join(dnsDirectory(dns.runDir), path), { recursive: true });
  for (const harm of [(pid) => process.kill(pid, 'SIGKILL'), remove('zone'), remove('.')]) {
    // The last one may still be starting, and its start would wait for a socket that is removed.
    await (await dns.start()).synced;
    const [before] = pidsOf(dns);
    harm(before);
    await soon('another one runs', () => pidsOf(dns).some((pid) => pid !== before));
    await soon('it answers', async () => (await addressOf(dns, 'web', 'tcp')) === '10.96.0.20');
    await soon('it is the only one', () => pidsOf(dns).length === 1);
    t.not(pidsOf(dns)[0], before);
  }
});

t.test('a port that is taken is reported, and tried again', async (t) => {
  const dns = new TestDns(t);
  const other = createServer().listen(dns.listen.port, dns.listen.host);
  await once(other, 'listening');
  const started = dns.start();
  t.match(
    await soon('the failure is reported', () => dns.dns?.problem()),
    /cannot listen on TCP: Address already in use/,
  );
  other.close();
  t.equal((await started).problem(), undefined);
});

t.test("one client's flood fills only its own queue", async (t) => {
  const dns = await startWithWeb(t);
  const [pid] = pidsOf(dns);
  const query = question('web.default.svc.cluster.local', 'A');
  const flood = createSocket('udp4');
  await once(flood.bind(0, '127.0.0.2'), 'listening');
  // While it is stopped, as if the flood were faster than it.
  process.kill(pid, 'SIGSTOP');
  const send = (socket) => new Promise((sent) => socket.send(query, dns.listen.port, dns.listen.host, sent));
  for (let count = 0; count < 20_000; count++) await send(flood);
  const quiet = createSocket('udp4');
  await once(quiet.bind(0, '127.0.0.3'), 'listening');
  await send(quiet);
  const answered = once(quiet, 'message');
  process.kill(pid, 'SIGCONT');
  t.ok((await answered)[0].length > query.length);
  flood.close();
  quiet.close();
});

t.test('many scrapes at once do not fill the control socket', async (t) => {
  const dns = await startWithWeb(t);
  const [pid] = pidsOf(dns);
  process.kill(pid, 'SIGSTOP');
  const scrapes = Promise.allSettled(Array.from({ length: 500 }, () => dns.dns.metrics()));
  await delay(0);
  process.kill(pid, 'SIGCONT');
  t.strictSame([...new Set((await scrapes).map(({ status }) => status))], ['fulfilled']);
});

t.test('the responder is not root, and under root sees only the zone', async (t) => {
  const dns = await startWithWeb(t);
  const [pid] = pidsOf(dns);
  t.match(readFileSync(`/proc/${pid}/status`, 'utf8'), /^Uid:(\t[1-9]\d*){4}$.*^CapEff:\t0+$.*^NoNewPrivs:\t1$/ms);
  t.equal(readlinkSync(`/proc/${pid}/root`), process.getuid() === 0 ? join(dnsDirectory(dns.runDir), 'zone') : '/');
  t.strictSame(readdirSync(`/proc/${pid}/cwd`).sort(), ['@', '@ptr-20', '@upstreams', 'default', 'web.default']);
});

t.test('after any changes, the files are those that a full write makes', async (t) => {
  const ip = fc.constantFrom('10.0.0.1', '10.0.1.1', '10.0.0.2', 'fd00::1');
  const name = fc.constantFrom('a', 'b');
  const endpoint = fc.record({
    addresses: fc.tuple(ip),
    hostname: fc.constantFrom('', 'x'),
    conditions: fc.record({ ready: fc.boolean() }),
  });
  const change = fc.oneof(
    fc.record({
      name,
      object: fc.option(fc.record({ spec: fc.record({ clusterIP: fc.oneof(ip, fc.constant('None')) }) })),
    }),
    fc.record({ name, owner: name, object: fc.option(fc.record({ endpoints: fc.array(endpoint, { maxLength: 3 }) })) }),
  );
  await fc.assert(
    fc.property(fc.array(change, { minLength: 4, maxLength: 12 }), async (changes) => {
      const client = new FakeClient();
      client.seed(namespaces, { metadata: { name: 'default' } });
      const files = new Map<string, Buffer>();
      const directory = {
        create() {},
        names: () => [...files.keys()],
        read: (file) => files.get(file),
        write: (file, content) => (content === undefined ? files.delete(file) : files.set(file, content)),
      };
      const informers = createSharedInformers(client, logger);
      const writer = new ZoneWriter({ informers, directory, domain: 'c.local', dnsAddress: '10.9.9.9', onChange() {} });
      await informers.start();
      await writer.write();
      for (const { name, owner, object } of changes) {
        const resource = owner === undefined ? services : endpointslices;
        const { lister } = informers.informer(resource);
        const known = lister.get(`default/${name}`);
        const metadata = { name, namespace: 'default', labels: { 'kubernetes.io/service-name': owner ?? '' } };
        let version: string | undefined;
        if (object === null && known !== undefined) await client.delete(resource, metadata);
        if (object !== null)
          version = (await client[known ? 'update' : 'create'](resource, structuredClone({ ...object, metadata })))
            .metadata.resourceVersion;
        await eventually(
          'the informer has it',
          () => lister.get(`default/${name}`)?.metadata.resourceVersion === version,
          60_000,
          0,
        );
        await writer.write();
      }
      // Without the serial, and in any order of names.
      const state = () =>
        [...files]
          .filter(([file]) => file !== '@')
          .map(([file, content]) =>
            [file, [...blocksOf(content).values()].map((block) => [...block].sort().join()).sort()].join(),
          )
          .sort()
          .join('\n');
      const incremental = state();
      writer.invalidate();
      await writer.write();
      await informers.stop();
      return incremental === state();
    }),
    { numRuns: 60 },
  );
  t.pass();
});

t.test("a headless Service's name leaves out the pods of a suspected node", async (t) => {
  const dns = new TestDns(t);
  const reachability = new ManualReachability();
  const suspected = { silence: 'suspected', part: 'machine' } as const;
  const endpoints = [1, 2].map((last) => ({
    addresses: [`10.0.0.${last}`],
    nodeName: `n${last}`,
    hostname: `p${last}`,
  }));
  for (const name of ['members', 'web']) {
    const metadata = { namespace: 'default', name, labels: { 'kubernetes.io/service-name': name } };
    dns.client.seed(services, { metadata, spec: { clusterIP: 'None', publishNotReadyAddresses: name === 'members' } });
    dns.client.seed(endpointslices, { metadata, addressType: 'IPv4', endpoints });
  }
  await (await dns.start({ reachability })).synced;
  const resolve = async (name: string) =>
    (await dns.ask(`${name}.default.svc.cluster.local`)).answers
      .map(({ data }) => data)
      .sort()
      .join();

  reachability.set({ n1: suspected });
  await eventually('one address', async () => (await resolve('web')) === '10.0.0.2');
  t.equal(await resolve('p1.web'), '10.0.0.1', "the pod's own name stays");
  t.equal(await resolve('members'), '10.0.0.1,10.0.0.2');

  reachability.set({ n1: suspected, n2: suspected });
  await eventually('the last addresses stay', async () => (await resolve('web')) === '10.0.0.1,10.0.0.2');
});
