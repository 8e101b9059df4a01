// A client's view of a drain, and of a reboot of the leader under systemd with the shipped unit.
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { shippedStack } from '../../scripts/test/shipped-stack.ts';
import { joinFlags } from '../harness/cluster.ts';
import { installBuild } from '../harness/machines/storage-machine.ts';
import { bootSystemdHost } from '../harness/machines/systemd-host.ts';
import { Switch } from '../harness/namespace.ts';
import { eventually, TestNode } from '../harness/test-node.ts';

const timeout = 600_000;
t.setTimeout(6 * timeout);
const stack = await shippedStack();
const wires = new Switch(`balsa-sw-rb-${process.pid}`, '10.79.5');
t.teardown(() => wires.destroy());
const programs = dirname(stack['BALSA_CNI_BIN_DIR'] ?? '');
const project = join(import.meta.dirname, '../..');
const host = await bootSystemdHost('bookworm', 'victim', wires, project, { packages: [], directories: [programs] });
const pool = `--load-balancer-pool=${wires.prefix}.200-${wires.prefix}.219`;
const first = new TestNode(wires.plug(`balsa-rb1-${process.pid}`), [pool]);
const outside = wires.plug(`balsa-rb2-${process.pid}`);
t.teardown(async () => {
  t.comment((await host.try('journalctl -u balsad -o cat -n 200', 30_000)).output);
  for (const part of [host, first, outside]) await part.destroy();
});
const kubectl = (words: string) => first.kubectl(words.split(' '), { timeout });

/** The machine gets a copy of the build, and reads the archive's programs from this host. */
async function install(flags: readonly string[]): Promise<void> {
  installBuild(join(project, 'dist'), join(host.root, 'srv'), stack['BALSA_NATIVE_DIR']);
  const launcher = `#!/bin/sh
    export PATH=${programs}/bin:$PATH:${programs}/fallback
    export BALSA_CNI_BIN_DIR=${programs}/cni BALSA_NATIVE_DIR=${stack['BALSA_NATIVE_DIR']}
    exec node /srv/dist/balsad.js ${flags.join(' ')}`;
  writeFileSync(join(host.root, 'usr/bin/balsad'), launcher, { mode: 0o755 });
  await host.sh('cp /mnt/deploy/balsad.service /etc/systemd/system; systemctl enable --now balsad', timeout);
}

/** The server exits at once on SIGTERM. */
async function deploy(name: string, strategy: string, replicas: number): Promise<void> {
  const command = ['sh', '-c', 'trap exit TERM; httpd -f -p 8080 -h /etc & wait'];
  const readinessProbe = { tcpSocket: { port: 8080 }, periodSeconds: 2, timeoutSeconds: 10 };
  const containers = [{ name, image: 'balsa.local/demo:v1', command, readinessProbe }];
  const template = { metadata: { labels: { name } }, spec: { containers } };
  const spec = { replicas, strategy: { type: strategy }, selector: { matchLabels: { name } }, template };
  await first.apply({ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name }, spec });
  await kubectl(`rollout status deployment/${name}`);
}

const client = `let [sent, failures] = [0, []];
  const timer = setInterval(() => process.argv.slice(1).forEach((host) => {
    sent++;
    const options = { host, path: '/hostname', agent: false, signal: AbortSignal.timeout(10_000) };
    const fail = (error) => failures.push([new Date().toISOString(), host, error.code].join(' '));
    http.get(options, (response) => response.resume()).on('error', fail);
  }), 200);
  process.stdin.resume().on('end', () => clearInterval(timer));
  process.on('exit', () => console.log(JSON.stringify({ sent, failures })));`;

async function failuresDuring(action: () => Promise<unknown>): Promise<string[]> {
  const addresses = await kubectl('get services -o jsonpath={..ingress[*].ip}');
  const child = spawn(...outside.enter([process.execPath, '-e', client, ...addresses.split(' ')]));
  await action().finally(() => child.stdin.end());
  const { sent, failures } = JSON.parse(await text(child.stdout));
  if (sent === 0) throw new Error('the client sent no request');
  return failures;
}

const podsOnMachine = () => kubectl('get pods --field-selector=spec.nodeName=victim -o name');
const holdsAddress = async () => /\.2[01]\d\/32/.test(await host.sh(`${programs}/fallback/ip address`));

async function reboot(): Promise<void> {
  await host.reboot();
  await kubectl('rollout status deployment/pair');
  await eventually('its address returns', holdsAddress, timeout, 2000);
}

await t.test('a reboot, a drain and a restart', { timeout: 5 * timeout }, async (t) => {
  await first.start();
  const [flags] = await Promise.all([joinFlags(first, 'server'), deploy('pair', 'Recreate', 1)]);
  await install([...flags, '--role=server,agent']);
  await kubectl(`cordon ${first.name}`);
  await Promise.all([deploy('pair', 'Recreate', 2), deploy('only', 'RollingUpdate', 1)]);
  await kubectl(`uncordon ${first.name}`);
  for (let i = 0; i < 2 || !(await holdsAddress()); i++)
    await kubectl(
      `expose deployment ${i % 2 ? 'pair' : 'only'} --name=s${i} --type=LoadBalancer --port=80 --target-port=8080`,
    );

  const before = await podsOnMachine();

  await first.balsactlOutput('leader', 'transfer', 'victim');
  t.same(await failuresDuring(reboot), [], 'a reboot fails no request');
  t.equal(await podsOnMachine(), before.replace(/pod\/only.*\n/, ''), 'only the safe pod has moved');

  t.same(await failuresDuring(() => first.balsactlOutput('node', 'drain', first.name)), [], 'nor does a drain');
  t.match(await podsOnMachine(), /only/, 'the machine takes pods again');

  await kubectl(`uncordon ${first.name}`);
  const afterDrain = await podsOnMachine();
  await host.sh('systemctl restart balsad');
  t.equal(await podsOnMachine(), afterDrain, 'a restart of balsad moves nothing');
});
