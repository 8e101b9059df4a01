import { existsSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { hostPath } from './host-path.ts';

const root = t.testdir();
const mounted = async (path: string, privateNetns?: string) =>
  (await hostPath.setUp({ volume: { name: 'v', hostPath: { path } }, paths: { root, privateNetns } })).path;

t.test("a private layout's directories have their customary names in pods", async (t) => {
  const netns = join(root, 'netns');
  t.equal(await mounted('/var/lib/kubelet/plugins', netns), join(root, 'plugins'));
  for (const path of ['/run/netns', '/var/run/netns/']) t.equal(await mounted(path, netns), netns);
  t.ok(existsSync(netns));
  t.equal(await mounted('/run/netns/vpn', netns), '/run/netns/vpn', "a namespace of the host's is left alone");
  t.equal(await mounted('/run/netns'), '/run/netns');
});

t.test("a pod that asks for an absent runtime's socket is told the node's", async (t) => {
  const paths = { root, runtimeSocket: '/run/own.sock' };
  const mount = (name: string) =>
    hostPath.setUp({ volume: { name: 'v', hostPath: { path: join(root, name), type: 'Socket' } }, paths });
  await t.rejects(mount('containerd.sock'), /not a socket file\. This node's CRI socket is \/run\/own\.sock$/);
  await t.rejects(mount('mysql.sock'), /not a socket file$/);
});
