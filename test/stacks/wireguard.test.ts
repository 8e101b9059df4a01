import { execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../daemon/apimachinery/testing/objects.ts';
import { eventuallyWithin } from '../../daemon/lib/testing/eventually.ts';
import { keyFileOf } from '../../daemon/network/wireguard/key.ts';
import { cutPower } from '../harness/reboot.ts';
import { createTestNodes, requireRoot, type TestNode } from '../harness/test-node.ts';
import { kernelHasWireguard } from '../integration/network/lab/wireguard.ts';

/** Two whole nodes with containers: encryption is turned on, survives a reboot without a server, is cleaned and turned off. */
requireRoot();
t.setTimeout(1_800_000);

const [server, agent] = createTestNodes(t, 2) as [TestNode, TestNode];
const within = eventuallyWithin(180_000, 500);
const startMs = 240_000;
const hasKernelSupport = kernelHasWireguard();

// wireguard-go names its socket after the link, which both nodes have: each network namespace gets a directory of its own.
const programs = join(server.directory, 'bin');
mkdirSync(programs);
for (const name of hasKernelSupport ? [] : ['wg', 'wireguard-go']) {
  const real = execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim();
  const script = `#!/bin/sh
own=${programs}/$(stat -Lc %i /proc/self/ns/net); mkdir -p $own /run/wireguard
exec unshare --mount sh -c 'mount --bind $0 /run/wireguard && exec "$@"' $own ${real} "$@"
`;
  writeFileSync(join(programs, name), script, { mode: 0o755 });
}
process.env['PATH'] = `${programs}:${process.env['PATH']}`;

async function provideLink({ namespace }: TestNode): Promise<void> {
  if (hasKernelSupport) return;
  spawn(...namespace.enter(['wireguard-go', '-f', 'balsa-wg']), { stdio: 'ignore' }).unref();
  await within('wireguard-go answers', () => namespace.exec(['wg', 'show', 'balsa-wg']));
}

const kernelState = async ({ namespace }: TestNode) =>
  (await namespace.exec(['ip', 'link'])) + (await namespace.exec(['nft', 'list', 'tables']));
const addressOf = (name: string) => server.kubectl(['get', 'pod', name, '-o', 'jsonpath={.status.podIP}']);
const fetched = ({ namespace }: TestNode, ip: string) =>
  within(`${ip} answers`, async () => (await namespace.exec(['curl', '-sS', '-m', '2', `http://${ip}:8080`])).trim());
const doctor = async (node: TestNode) => {
  const directories = [`--data-dir=${node.dataDir}`, `--run-dir=${node.runDir}`];
  const { stdout } = await node.balsactl('doctor', ...directories, '-o', 'json');
  return JSON.parse(stdout).find(({ check }) => check === 'encryption');
};
const viaService = () =>
  within('the Service answers', async () =>
    (await server.kubectl(['exec', 'near', '--', 'timeout', '3', 'wget', '-qO-', 'http://far:8080'])).trim(),
  );
const ips = { near: '', far: '' };

await t.test('a cluster runs without encryption', async (t) => {
  await server.start(startMs);
  const { token, address } = JSON.parse((await server.balsactl('token', 'create', '-o', 'json')).stdout);
  agent.configure(`--join=${address}`, `--token=${token}`);
  await agent.start(startMs);
  for (const [name, node] of [
    ['near', server],
    ['far', agent],
  ] as const) {
    const script = `mkdir /tmp/www; echo ${name} >/tmp/www/index.html; exec httpd -f -p 8080 -h /tmp/www`;
    const fields = { image: 'balsa.local/demo:v1', nodeName: node.name, terminationGracePeriodSeconds: 1 };
    await server.apply(
      pod(name, { ...fields, container: { command: ['sh', '-c', script] } }, { labels: { run: name } }),
    );
  }
  await server.kubectl(['expose', 'pod', 'far', '--port=8080']);
  await server.kubectl(['wait', '--for=condition=Ready', 'pods', '--all', '--timeout=110s']);
  Object.assign(ips, { near: await addressOf('near'), far: await addressOf('far') });
  t.equal(await viaService(), 'far');
  t.match(await doctor(agent), { verdict: 'ok', found: /^pod traffic is not encrypted/ });
});

await t.test('one option on the server turns it on', async (t) => {
  await server.stop();
  const turnOn = () => server.start(startMs, ['--network-encryption=wireguard']);
  if (!hasKernelSupport) await t.rejects(turnOn(), /--network-encryption wireguard: this kernel has no WireGuard/);
  await provideLink(server);
  await turnOn();
  const taints = () => server.kubectl(['get', 'node', agent.name, '-o', 'jsonpath={.spec.taints}']);
  if (!hasKernelSupport) {
    await within('the agent is tainted', async () => (await taints()).includes('network-unavailable'));
    t.match(await server.balsactl('status'), {
      code: 1,
      stdout: /Ready\S* .*this node cannot: this kernel has no WireGuard/,
    });
    t.match(await doctor(agent), { verdict: 'failure', advice: /modprobe wireguard/ });
  }
  await provideLink(agent);
  t.equal(await viaService(), 'far');
  t.equal(await fetched(agent, ips.near), 'near');
  t.match(await server.namespace.exec(['ip', 'route', 'get', ips.far]), 'dev balsa-wg');
  await within('all is well', async () => (await taints()) === '' && (await server.balsactl('status')).code === 0);
  t.match(await doctor(agent), { verdict: 'ok', found: /a session with each peer \(1\)/ });
});

await t.test('a node sets only its own key', async (t) => {
  const as = [`--as=system:node:${agent.name}`, '--as-group=system:nodes'];
  const annotation = ['--overwrite', 'balsa.io/wireguard-public-key=x'];
  t.match((await server.tryKubectl([...as, 'annotate', 'node', server.name, ...annotation])).stderr, /Forbidden/);
});

await t.test('an agent that reboots without a server encrypts', async (t) => {
  const key = readFileSync(keyFileOf(agent.dataDir), 'utf8');
  // So that the checkpoint has the last changes.
  await agent.stop();
  await server.stop();
  await agent.namespace.exec(['ip', 'link', 'delete', 'balsa-wg']);
  await cutPower(agent);
  await provideLink(agent);
  const started = agent.start(600_000);
  t.equal(await fetched(server, ips.far), 'far');
  t.equal(await fetched(agent, ips.near), 'near');
  t.equal(readFileSync(keyFileOf(agent.dataDir), 'utf8'), key);
  await server.start(startMs);
  await started;
  t.equal(await viaService(), 'far');
  t.match(await kernelState(server), 'balsa-wireguard', 'a start without the option leaves it on');
});

await t.test('--clean removes it, and so does none', async (t) => {
  await agent.stop();
  await agent.balsad('--clean', '--yes');
  t.notMatch(await kernelState(agent), /balsa-wg|balsa-wireguard/);
  await server.stop();
  await server.start(startMs, ['--network-encryption=none']);
  await within('the key is gone', () => !existsSync(keyFileOf(server.dataDir)));
  t.notMatch(await kernelState(server), /balsa-wg|balsa-wireguard/);
});
