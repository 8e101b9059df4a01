// The judge of reachability and the announcer on real kernels: three nodes, a client, and a backend outside the nodes.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import t from 'tap';
import { drainedLabel } from '../../../daemon/apimachinery/balsa/drained-label.ts';
import { routingAnnotation } from '../../../daemon/apimachinery/balsa/pod-network.ts';
import { endpointslices, nodes, services } from '../../../daemon/apimachinery/types/resources.ts';
import { eventuallyWithin } from '../../../daemon/lib/testing/eventually.ts';
import { succession } from '../../../daemon/loadbalancer/announcing-node.ts';
import type { Unreachable } from '../../../daemon/node-loss/rules/reachability.ts';
import { Switch } from '../../harness/namespace.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { typeScriptFlags } from '../../harness/typescript-flags.ts';

requireRoot();
t.setTimeout(300_000);

const eventually = eventuallyWithin(40_000, 200);
const wires = new Switch(`balsa-pf-${process.pid}`, '10.79.0');
const address = `${wires.prefix}.200`;
const directory = t.testdir();
const program = join(import.meta.dirname, 'lab/pool-node.ts');
const members = succession(address, ['x', 'y', 'z']).map((name, index) => {
  const host = wires.plug(`${wires.name}-${name}`);
  const command = [process.execPath, ...typeScriptFlags, program, name, `${directory}/${name}`, host.address, address];
  const daemon = spawn(...host.enter(command), { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
  const member = { name, index, host, daemon, verdicts: {} as Record<string, Unreachable> };
  daemon.on('message', (verdicts) => Object.assign(member, { verdicts }));
  return member;
});
type Member = (typeof members)[number];
const [holder, heir, third] = members;
const [client, backend] = ['client', 'backend'].map((name) => wires.plug(`${wires.name}-${name}`));
t.teardown(() => {
  for (const each of [...members.map(({ host }) => host), client, backend, wires]) each.destroy();
});

function publish(resource: object, object: object): void {
  for (const { daemon } of members) daemon.send({ resource, object });
}

function publishNode({ name, index, host }: Member, unschedulable = false, labels = {}): void {
  const routing = { mode: name === third.name ? 'vxlan' : 'direct', subnets: [`${wires.prefix}.0/24`], reached: [] };
  publish(nodes, {
    metadata: { name, uid: name, labels, annotations: { [routingAnnotation]: JSON.stringify(routing) } },
    spec: { podCIDRs: [`10.244.${index}.0/24`], unschedulable },
    status: {
      addresses: [{ type: 'InternalIP', address: host.address }],
      conditions: [{ type: 'Ready', status: 'True' }],
    },
  });
}

const holds = async ({ host }: Member) => (await host.exec(['ip', 'address', 'show', 'eth0'])).includes(address);
const holders = async () =>
  (await Promise.all(members.map(async (each) => ((await holds(each)) ? each.name : '')))).join('');

async function settledOn({ name }: Member): Promise<void> {
  for (const { host } of members) {
    const report = () => client.exec(['curl', '-sm2', '--noproxy', '*', `${host.address}:10256/pool-addresses`]);
    await eventually('the nodes reach each other', async () => JSON.parse(await report()).reaches.length === 2);
  }
  await eventually(`only ${name} holds the address`, async () => (await holders()) === name);
}

/** Replaces the rules by which a node drops incoming packets. */
function dropAt({ host }: Member, ...matches: string[]): Promise<string> {
  const chain = `chain c { type filter hook prerouting priority -400; ${matches.map((match) => `${match} drop;`).join(' ')} }`;
  return host.exec(['nft', '-f', '-'], { input: `table ip cut\ndelete table ip cut\ntable ip cut {\n${chain}\n}\n` });
}
const from = ({ host, index }: Member) => `ip saddr { ${host.address}, 10.244.${index}.0/24 }`;
const loses = (judge: Member, { name }: Member) =>
  eventually(`${judge.name} loses ${name}`, () => judge.verdicts[name]?.silence === 'lost');

for (const member of members) publishNode(member);
const metadata = { namespace: 'default', name: 'echo', labels: { 'kubernetes.io/service-name': 'echo' } };
const ports = [{ name: '', protocol: 'TCP', port: 80 }];
publish(services, {
  metadata,
  spec: { type: 'LoadBalancer', clusterIP: '10.96.0.9', clusterIPs: ['10.96.0.9'], ports },
  status: { loadBalancer: { ingress: [{ ip: address }] } },
});
publish(endpointslices, { metadata, addressType: 'IPv4', ports, endpoints: [{ addresses: [backend.address] }] });
const echo = "net.createServer((socket) => socket.on('error', () => {}).pipe(socket)).listen(80, console.log)";
await once(spawn(...backend.enter([process.execPath, '-e', echo])).stdout, 'data');
await settledOn(holder);

await t.test('a cut between the holder and its heir, and a broken tunnel, move nothing', async (t) => {
  await dropAt(heir, from(holder), 'udp dport 8472');
  await dropAt(third, 'tcp dport 9');
  await loses(heir, holder);
  t.equal(heir.verdicts[holder.name].part, 'machine');
  t.same(heir.verdicts[third.name], { silence: 'suspected', part: 'pod-network' });
  t.equal(holder.verdicts[third.name], undefined, 'a firewall that drops the probes is no loss');
  t.equal(await holders(), holder.name);
  await Promise.all([dropAt(heir), dropAt(third)]);
  await settledOn(holder);
});

await t.test('a node whose cable is pulled takes no address, and a hung daemon loses none', async (t) => {
  holder.daemon.kill('SIGSTOP');
  heir.host.connect(false);
  await loses(third, heir);
  t.same(heir.verdicts[holder.name], { silence: 'suspected', part: 'machine' });
  t.equal(third.verdicts[holder.name], undefined);
  t.equal(await holders(), holder.name);
  holder.daemon.kill('SIGCONT');
  heir.host.connect(true);
  await settledOn(holder);
});

/** Returns a function that sends on one kept connection, and resolves with the echo or the error. */
function connect() {
  const relay = `process.stdin.pipe(net.connect(80, '${address}')).on('error', ({ code }) => console.log(code)).pipe(process.stdout)`;
  const { stdin, stdout } = spawn(...client.enter([process.execPath, '-e', relay]));
  return async (text: string) => stdin.write(text) && String(await once(stdout, 'data'));
}

await t.test('a drained node hands the address over, and a merely cordoned one holds it', async (t) => {
  const throughHolder = connect();
  await throughHolder('before');
  publishNode(holder, true, { [drainedLabel]: 'true' });
  await settledOn(heir);
  t.equal(await throughHolder('after'), 'after', 'a request in flight can finish');

  const throughHeir = connect();
  await throughHeir('before');
  publishNode(holder, true);
  await settledOn(holder);
  t.equal(await throughHeir('after'), 'after', 'also when the address returns');
  publishNode(holder);
});

await t.test('a connection outlives a short takeover', async (t) => {
  const send = connect();
  t.equal(await send('before'), 'before');
  holder.host.connect(false);
  await eventually('the heir takes over', () => holds(heir));
  const answer = send('during');
  await client.exec(['bash', '-c', `: < /dev/tcp/${address}/80`]);
  holder.host.connect(true);
  t.equal(await answer, 'during');
  await settledOn(holder);
});

await t.test("one holder remains when a cut heals while the old holder's daemon is stopped", async () => {
  holder.daemon.kill('SIGKILL');
  holder.host.connect(false);
  await eventually('the heir takes over', () => holds(heir));
  holder.host.connect(true);
  await eventually('the heir gives way', async () => (await holders()) === holder.name);
});
