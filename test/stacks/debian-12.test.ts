import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import t from 'tap';
import { startDebianSystem } from '../harness/machines/debian-system.ts';
import { createTestNodesOf, requireRoot } from '../harness/test-node.ts';
import { deployAndFetch, greeting } from '../integration/installation/web-deployment.ts';

/** The package, built on this Debian 12, in a Debian 12 that has nothing else. */
requireRoot();
t.setTimeout(1_800_000);
t.jobs = 1;

const system = await startDebianSystem(t, 'bookworm');
const script = fileURLToPath(new URL('../../scripts/package.mjs', import.meta.url));

function install(...flags: string[]): Promise<string> {
  execFileSync(process.execPath, [script, '--no-build', '--out', join(system.root, 'root'), ...flags]);
  return system.sh('apt-get install -y --no-install-recommends /root/balsa_*.deb');
}

await t.test("apt refuses the package with Debian 12's Node 18", async (t) => {
  await t.rejects(install(), /Depends: nodejs \(>= 20\)/);
});

await t.test('the package with its own Node runs a Deployment', async (t) => {
  await install('--with-node');
  const [node] = createTestNodesOf(t, { balsad: system.enter('balsad'), balsactl: system.enter('balsactl') }, 1);
  await node!.start();
  t.match(await deployAndFetch(node!), greeting);
  t.equal((await node!.balsactl('status')).code, 0);
});
