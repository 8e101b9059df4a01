// The package on Debian 12 machines with systemd and cgroup v2, provisioned by Vagrant as the Vagrantfile says. The
// machines are emulated, and need two idle cores. The first run needs Debian's mirror. --hold acts only after a
// failure.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t from 'tap';
import { optionsOf } from '../program.ts';
import { Cluster } from './cluster.ts';
import { lifeOfNode } from './life-of-node.ts';
import { buildPackage, imageFor } from './package.ts';
import { progress } from './progress.ts';

const options = optionsOf('debian');
t.setTimeout(4 * 3_600_000);
t.jobs = 1;

const archive = buildPackage();
const image = imageFor(archive);
const directory = mkdtempSync(join(tmpdir(), 'balsa-debian-'));
const cluster = new Cluster(image, directory);
t.teardown(() => cluster.destroy());
// Whatever ends this, Ctrl-C too: no machine outlives it.
process.once('exit', () => {
  cluster.destroy();
  rmSync(directory, { recursive: true, force: true });
});
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(130));

const names = Array.from({ length: options.nodes }, (_, i) => `node-${i + 1}`);

await t.test('vagrant up ends in a Ready cluster', async (t) => {
  await cluster.boot(names.length);
  await cluster.vagrant('up', '--provider=running');
  const nodes = await cluster.kubectl('get nodes --no-headers');
  for (const name of names) t.match(nodes, new RegExp(`^${name} +Ready `, 'm'));
  t.match(await cluster.vagrant('ssh', 'node-1', '-c', 'sudo balsactl status'), /^node-1 +Ready /m);
  t.match(await cluster.first.sh('balsactl token list'), /server +<never> +from --server-token-file/);
});

if (!options.shell && t.passing()) await lifeOfNode(cluster, archive, directory);
// In a test of its own: without one under way all would be over, and the machines with it.
if (!t.passing()) await t.test('what balsad said', () => cluster.explain());
if (options.shell || (options.hold && !t.passing()))
  await t.test('the machines are yours until Ctrl-C', () => {
    for (const { name, sshPort } of cluster.machines)
      progress(`${name}: ssh -p ${sshPort} -i ${image.privateKey} vagrant@127.0.0.1`);
    return new Promise(() => setInterval(() => {}, 60_000));
  });
