import type { Answer } from 'dns-packet';
import t from 'tap';
import type { Service } from '../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import * as resources from '../apimachinery/types/resources.ts';
import { TestDns } from './testing/test-dns.ts';
import { reverseNameOf } from './zone-format.ts';

const service = (name: string, spec: Service['spec']): Service => ({ metadata: { name, namespace: 'default' }, spec });

const slice = (name: string, endpoints: EndpointSlice['endpoints'], ports: EndpointSlice['ports']): EndpointSlice => ({
  metadata: { name: `${name}-1`, namespace: 'default', labels: { 'kubernetes.io/service-name': name } },
  addressType: 'IPv4',
  ...(endpoints !== undefined && { endpoints }),
  ...(ports !== undefined && { ports }),
});

const services = [
  service('web', {
    clusterIP: '10.96.0.20',
    clusterIPs: ['10.96.0.20', 'fd00::20'],
    ports: [
      { name: 'http', port: 80, protocol: 'TCP' },
      { name: 'quic', port: 80, protocol: 'UDP' },
    ],
  }),
  service('four', { clusterIP: '10.96.0.21', clusterIPs: ['10.96.0.21'], ports: [{ port: 80 }] }),
  service('db', { clusterIP: 'None', clusterIPs: ['None'], ports: [{ name: 'sql', port: 5432, protocol: 'TCP' }] }),
  service('empty', { clusterIP: 'None', clusterIPs: ['None'], ports: [{ name: 'sql', port: 5432 }] }),
  service('alias', { type: 'ExternalName', externalName: 'www.Example.com.' }),
  service('loop-a', { type: 'ExternalName', externalName: 'loop-b.default.svc.cluster.local' }),
  service('loop-b', { type: 'ExternalName', externalName: 'loop-a.default.svc.cluster.local' }),
  service('too-long', { type: 'ExternalName', externalName: `${'x'.repeat(64)}.example.com` }),
  service('inner', { type: 'ExternalName', externalName: 'web.default.svc.cluster.local' }),
];

const slices = [
  slice(
    'db',
    [
      { addresses: ['10.244.0.5'], hostname: 'db-0', conditions: { ready: true } },
      { addresses: ['10.244.0.6'], conditions: { ready: true } },
      { addresses: ['10.244.0.7'], hostname: 'db-2', conditions: { ready: false } },
    ],
    [{ name: 'sql', port: 5432, protocol: 'TCP' }],
  ),
  slice('web', [{ addresses: ['10.244.0.9'] }], [{ name: 'http', port: 8080 }]),
];

const dns = new TestDns(t);
dns.client.seed(resources.services, ...services);
dns.client.seed(resources.endpointslices, ...slices);
await (await dns.start()).synced;

/** Addresses come in any order. */
const inOrder = (answers: Answer[]) =>
  answers.every(({ type }) => type === 'A') ? answers.map(brief).sort() : answers.map(brief);

/** Answers in short, `NODATA`, a response code, or undefined for a name that is forwarded: there is no upstream. */
async function ask(name: string, type: string): Promise<string[] | string | undefined> {
  const { flag_aa, rcode, answers } = await dns.ask(name, type);
  if (!flag_aa && rcode === 'SERVFAIL') return undefined;
  if (rcode !== 'NOERROR') return rcode;
  return answers.length === 0 ? 'NODATA' : inOrder(answers);
}

function brief(answer: Answer): string {
  if (answer.type === 'SRV') {
    const { priority, weight, port, target } = answer.data;
    return `SRV ${priority} ${weight} ${port} ${target}`;
  }
  return `${answer.type} ${'data' in answer ? String(answer.data) : ''}`;
}

t.test('services with a cluster IP', async (t) => {
  t.strictSame(await ask('web.default.svc.cluster.local', 'A'), ['A 10.96.0.20']);
  t.strictSame(await ask('web.default.svc.cluster.local', 'AAAA'), ['AAAA fd00::20']);
  t.strictSame(await ask('four.default.svc.cluster.local', 'AAAA'), 'NODATA');
  t.strictSame(await ask('four.default.svc.cluster.local', 'MX'), 'NODATA');
  t.strictSame(await ask('none.default.svc.cluster.local', 'A'), 'NXDOMAIN');
  t.strictSame(await ask('web.other.svc.cluster.local', 'A'), 'NXDOMAIN');
  t.strictSame(await ask('x.web.default.svc.cluster.local', 'A'), 'NXDOMAIN');
});

t.test('headless services: ready endpoints, by host name or address', async (t) => {
  t.strictSame(await ask('db.default.svc.cluster.local', 'A'), ['A 10.244.0.5', 'A 10.244.0.6']);
  t.strictSame(await ask('db-0.db.default.svc.cluster.local', 'A'), ['A 10.244.0.5']);
  t.strictSame(await ask('10-244-0-6.db.default.svc.cluster.local', 'A'), ['A 10.244.0.6']);
  t.strictSame(await ask('db-2.db.default.svc.cluster.local', 'A'), 'NXDOMAIN', 'not ready');
  t.strictSame(await ask('empty.default.svc.cluster.local', 'A'), 'NXDOMAIN');
});

t.test('SRV records of named ports', async (t) => {
  t.strictSame(await ask('_http._tcp.web.default.svc.cluster.local', 'SRV'), [
    'SRV 0 100 80 web.default.svc.cluster.local',
  ]);
  t.strictSame(await ask('_http._udp.web.default.svc.cluster.local', 'SRV'), 'NXDOMAIN');
  t.strictSame(await ask('_http._tcp.web.default.svc.cluster.local', 'A'), 'NODATA');
  t.strictSame(await ask('_sql._tcp.db.default.svc.cluster.local', 'SRV'), [
    'SRV 0 50 5432 db-0.db.default.svc.cluster.local',
    'SRV 0 50 5432 10-244-0-6.db.default.svc.cluster.local',
  ]);
  t.strictSame((await dns.ask('_sql._tcp.db.default.svc.cluster.local', 'SRV')).additionals.map(brief), [
    'A 10.244.0.5',
    'A 10.244.0.6',
  ]);
});

t.test('pods by address', async (t) => {
  t.strictSame(await ask('10-244-0-5.default.pod.cluster.local', 'A'), ['A 10.244.0.5']);
  t.strictSame(await ask('fd00--5.default.pod.cluster.local', 'AAAA'), ['AAAA fd00::5']);
  t.strictSame(await ask('10-244-0-5.default.pod.cluster.local', 'AAAA'), 'NODATA');
  t.strictSame(await ask('10-244-0-5.other.pod.cluster.local', 'A'), 'NXDOMAIN');
  t.strictSame(await ask('nonsense.default.pod.cluster.local', 'A'), 'NXDOMAIN');
});

t.test('external names', async (t) => {
  const unresolved = await dns.ask('alias.default.svc.cluster.local');
  t.strictSame(
    [unresolved.rcode, ...inOrder(unresolved.answers)],
    ['SERVFAIL', 'CNAME www.example.com'],
    'no upstream',
  );
  t.strictSame(await ask('inner.default.svc.cluster.local', 'A'), [
    'CNAME web.default.svc.cluster.local',
    'A 10.96.0.20',
  ]);
  t.equal((await dns.ask('inner.default.svc.cluster.local')).answers[1].name, 'web.default.svc.cluster.local');
  t.strictSame(await ask('alias.default.svc.cluster.local', 'CNAME'), ['CNAME www.example.com']);
  t.strictSame(await ask('inner.default.svc.cluster.local', 'CNAME'), ['CNAME web.default.svc.cluster.local']);
  t.ok((await ask('loop-a.default.svc.cluster.local', 'A')).length <= 3, 'a loop of aliases ends');
  t.strictSame(await ask('too-long.default.svc.cluster.local', 'A'), 'NXDOMAIN', 'and harms no other name');
});

t.test('a label never names another file', async (t) => {
  for (const name of ['@.svc.cluster.local', 'x./.svc.cluster.local', '@upstreams.pod.cluster.local'])
    t.strictSame(await ask(name, 'A'), 'NXDOMAIN', name);
});

t.test('reverse names', async (t) => {
  t.strictSame(await ask('20.0.96.10.in-addr.arpa', 'PTR'), ['PTR web.default.svc.cluster.local']);
  t.strictSame(await ask('5.0.244.10.in-addr.arpa', 'PTR'), ['PTR db-0.db.default.svc.cluster.local']);
  const six = '0.2.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.d.f.ip6.arpa';
  t.strictSame(await ask(six, 'PTR'), ['PTR web.default.svc.cluster.local']);
  t.equal(reverseNameOf('1.2.3.4').name, '4.3.2.1.in-addr.arpa');
  t.equal(reverseNameOf('::1').name, `1${'.0'.repeat(31)}.ip6.arpa`);
  for (const name of ['276.0.96.10.in-addr.arpa', '20.0.96.in-addr.arpa'])
    t.equal(await ask(name, 'PTR'), undefined, name);
  t.equal(await ask('1.1.1.1.in-addr.arpa', 'PTR'), undefined, 'the world knows others');
});

t.test('the zone itself', async (t) => {
  t.match(await ask('cluster.local', 'SOA'), ['SOA [object Object]']);
  t.strictSame(await ask('cluster.local', 'NS'), ['NS ns.dns.cluster.local']);
  t.strictSame(await ask('ns.dns.cluster.local', 'A'), [`A ${dns.listen.host}`]);
  t.strictSame(await ask('dns-version.cluster.local', 'TXT'), ['TXT 1.1.0']);
  for (const name of ['cluster.local', 'svc.cluster.local', 'pod.cluster.local', 'default.svc.cluster.local']) {
    t.strictSame(await ask(name, 'A'), 'NODATA', name);
  }
  t.strictSame(await ask('nonsense.cluster.local', 'A'), 'NXDOMAIN');
  t.equal(await ask('example.com', 'A'), undefined);
  t.equal(await ask('notcluster.local', 'A'), undefined);
});

t.test('every negative answer says how long it holds', async (t) => {
  for (const name of ['none.default.svc.cluster.local', 'four.default.svc.cluster.local']) {
    t.match((await dns.ask(name, 'AAAA')).authorities, [
      {
        type: 'SOA',
        name: 'cluster.local',
        ttl: 5,
        data: { mname: 'ns.dns.cluster.local', serial: Number, minimum: 5 },
      },
    ]);
  }
});
