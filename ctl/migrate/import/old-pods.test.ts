import { spawn } from 'node:child_process';
import { once } from 'node:events';
import t from 'tap';
import { requireNoOldPods } from './old-pods.ts';

t.test("k3s's shim stops an import, and Balsa's does not", async (t) => {
  async function runAs(argv0: string) {
    const child = spawn('cat', { argv0 });
    t.teardown(() => child.kill());
    child.stdin.write('started');
    await once(child.stdout, 'data');
  }
  await runAs('/opt/balsa/0.3.0/bin/containerd-shim-runc-v2');
  await t.resolves(requireNoOldPods());
  await runAs('/var/lib/rancher/k3s/data/0123abcd/bin/containerd-shim-runc-v2');
  await t.rejects(requireNoOldPods(), /nothing was imported: .*k3s-killall\.sh/);
});
