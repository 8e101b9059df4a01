// Compares what clients get through the responder with what they get from BIND directly.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { configmaps, services } from '../../../../daemon/apimachinery/types/resources.ts';
import { ownAddress, TestDns } from '../../../../daemon/dns/testing/test-dns.ts';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import { ownProcesses } from '../../../harness/own-host.ts';
import { enterPrivateNetwork } from '../../../harness/private-network.ts';
import { enterNamespaces } from '../../namespaces.ts';
import { finish, optionsOf } from '../../program.ts';
import { addresses, startBind } from './bind.ts';
import { buildDigs, buildLibraries, type Client } from './clients.ts';

enterNamespaces(import.meta.url, ...ownProcesses);
const [libraries, digs] = [buildLibraries(), buildDigs()];
enterPrivateNetwork(import.meta.url);

const labels = {
  ordinary: ['both', 'x.wild'],
  large: ['over512', 'over1232', 'text'],
  negative: ['missing', 'four', 'wild', 'forged'],
  aliased: ['chain', 'cdn', 'dangling', 'both.moved'],
};
const names = Object.values(labels)
  .flat()
  .flatMap((label) => [`${label}.plain.example`, `${label}.signed.example`]);
const serviceOf = (name: string): string => name.replaceAll('.', '-');

const customConfig = {
  'rewritten.override': 'rewrite name suffix .rewritten .example',
  'wildcard.override': 'template IN A apps.example {\n answer "{{ .Name }} 60 IN A 192.0.2.5"\n}',
  'wildcard.server': 'home.example {\n template IN A {\n answer "{{ .Name }} 60 IN A 192.0.2.5"\n}\n}',
  'no-aaaa.server':
    'ipv4.example {\n template ANY AAAA\n hosts {\n 192.0.2.4 a.ipv4.example\n 2001:db8::4 a.ipv4.example\n}\n}',
};

interface Comparison {
  /** What BIND is asked. */
  readonly name: string;
  /** What the responder is asked, if that differs. */
  readonly asked?: string;
  readonly clients: Record<string, Client>;
}

/** A template in an override leaves the other types, which Node.js asks for too, to the upstream. */
const { 'Node.js': _, ...addressLibraries } = libraries;
const comparisons: readonly Comparison[] = [
  ...names.flatMap((name) => [
    { name, clients: { ...digs, ...libraries } },
    { name: `${serviceOf(name)}.example`, asked: `${serviceOf(name)}.default.svc.cluster.local`, clients: libraries },
    { name, asked: name.replace(/example$/, 'rewritten'), clients: libraries },
  ]),
  { name: 'x.wild.plain.example', asked: 'x.apps.example', clients: addressLibraries },
  { name: 'x.wild.plain.example', asked: 'x.home.example', clients: libraries },
  { name: 'four.plain.example', asked: 'a.ipv4.example', clients: libraries },
];

const { only } = optionsOf('dns');
const directory = mkdtempSync(join(tmpdir(), 'balsa-bind-'));
const resolvConf = join(directory, 'resolv.conf');
const counts = { compared: 0, different: 0 };

async function lookUp(client: Client, name: string, servers: readonly string[]): Promise<string[]> {
  const lines = [
    ...servers.map((server) => `nameserver ${server}`),
    'search default.svc.cluster.local svc.cluster.local cluster.local',
  ];
  writeFileSync(resolvConf, `${lines.join('\n')}\noptions ndots:5\n`);
  return (await client(name)).sort();
}

/** musl takes only the addresses of one datagram, or the first 48, and servers choose which those are. */
const isPartOfPool = (found: readonly string[]): boolean =>
  found.length >= 20 && found.every((line) => line.startsWith('198.51.100.'));

async function compare({ name, asked = name, clients }: Comparison, upstreams: readonly string[]): Promise<void> {
  for (const [clientName, client] of Object.entries(clients)) {
    const title = `${clientName}: ${asked} from ${upstreams.join(', ')}`;
    if (!only.test(title)) continue;
    // BIND's first response for a name can differ from those out of its cache.
    await lookUp(client, name, [addresses.resolver]);
    // Without the refusing server: once c-ares has one family's answer, it does not retry the other's query.
    const direct = await lookUp(client, name, [addresses.resolver]);
    for (const turn of ['first', 'second']) {
      const found = await lookUp(client, asked, [ownAddress]);
      counts.compared++;
      if (clientName === 'musl' && name.startsWith('over') ? isPartOfPool(found) : found.join() === direct.join())
        continue;
      counts.different++;
      const surplus = (lines: string[], other: string[]): string =>
        lines
          .filter((line) => !other.includes(line))
          .join(' | ')
          .slice(0, 200);
      console.log(
        `${title}, ${turn} client\n  only BIND:  ${surplus(direct, found)}\n  only Balsa: ${surplus(found, direct)}`,
      );
    }
  }
}

/** Two sides that fail alike would be equal, so BIND must be seen to answer and to validate. */
async function checkBind(): Promise<void> {
  for (const [clientName, client] of Object.entries({ ...digs, ...libraries })) {
    const found = (await lookUp(client, 'both.signed.example', [addresses.resolver])).join();
    if (!found.includes('192.0.2.1')) throw new Error(`${clientName} gets no address from BIND: ${found}`);
  }
  const forged = await lookUp(digs['dig']!, 'forged.signed.example', [addresses.resolver]);
  if (!forged.includes('status: SERVFAIL')) throw new Error('BIND accepts a forged record');
}

async function compareAll(rows: readonly Comparison[], upstreams: readonly string[]): Promise<void> {
  const teardowns: (() => Promise<void>)[] = [];
  const dns = new TestDns({ teardown: (handler) => teardowns.push(handler) });
  dns.listen.port = 53;
  dns.client.seed(configmaps, { metadata: { namespace: 'kube-system', name: 'coredns-custom' }, data: customConfig });
  for (const externalName of names)
    dns.client.seed(services, {
      metadata: { namespace: 'default', name: serviceOf(externalName) },
      spec: { type: 'ExternalName', externalName },
    });
  try {
    await (await dns.start({ upstreams })).synced;
    await eventually('the rules apply', async () => (await dns.ask('a.ipv4.example')).answers?.length === 1);
    for (const row of rows) await compare(row, upstreams);
  } finally {
    for (const teardown of teardowns) await teardown();
  }
}

try {
  writeFileSync(resolvConf, '');
  execFileSync('mount', ['--bind', resolvConf, '/etc/resolv.conf']);
  await startBind(
    directory,
    names.map((name) => `${serviceOf(name)}.example CNAME ${name}.`),
  );
  await checkBind();
  await compareAll(comparisons, [addresses.resolver]);
  await compareAll([{ name: 'both.plain.example', clients: libraries }], [addresses.refusing, addresses.resolver]);
} finally {
  rmSync(directory, { recursive: true });
}
console.log(`${counts.compared} lookups compared, ${counts.different} differ`);
finish(counts.compared > 0 && counts.different === 0);
