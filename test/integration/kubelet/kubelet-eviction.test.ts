import { execFileSync } from 'node:child_process';
import { statfsSync } from 'node:fs';
import t from 'tap';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { connectRuntime } from '../../../daemon/kubelet/runtime/cri.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { eventually } from '../../harness/test-node.ts';
import { KubeletLab } from './kubelet-lab.ts';

/** Eviction with real containerd on a small disk that pods fill to the last byte. */
if (inPrivateNetwork(t, import.meta.url)) {
  const lab = new KubeletLab();
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=150m,nr_inodes=8000', 'tmpfs', lab.dataDir]);
  await lab.start();
  const runtime = connectRuntime(lab.endpoint);
  t.teardown(async () => {
    runtime.close();
    await lab.destroy();
  });
  const timeoutMs = 120_000;
  const script = (text: string) => ({ command: ['sh', '-c', text] });
  const scratch = { volumeMounts: [{ name: 's', mountPath: '/s' }] };
  const isRunning = (pod: Pod) => pod.status?.phase === 'Running';
  const isEvicted = (pod: Pod) => pod.status?.reason === 'Evicted';
  const containersOf = (name: string) => runtime.listContainers({ labelSelector: { 'io.kubernetes.pod.name': name } });
  /** Makes a running pod do something in the background, whatever becomes of the disk. */
  const trigger = async (name: string) =>
    runtime.execSync((await containersOf(name))[0]?.id ?? '', ['touch', '/go'], 60);
  const waiting = (text: string) => script(`until [ -e /go ]; do sleep 1; done; ${text}`);
  const freed = (name: string) =>
    eventually(
      `${name} and what it wrote are gone`,
      async () => {
        const { bavail, blocks, ffree, files } = statfsSync(lab.dataDir);
        return (await containersOf(name)).length === 0 && bavail > blocks / 2 && ffree > files / 2;
      },
      timeoutMs,
    );

  // All at the start: later the node is under pressure.
  const volumes = (emptyDir: object) => ({ volumes: [{ name: 's', emptyDir }] });
  await lab.create('bystander', script('dd if=/dev/zero bs=30M count=1 | sleep 900'));
  await lab.create(
    'limited',
    { ...waiting('cat /dev/zero >/s/f; sleep 900'), ...scratch },
    volumes({ sizeLimit: '1Mi' }),
  );
  await lab.create('layer', waiting('cat /dev/zero >/f'), { restartPolicy: 'Never' });
  await lab.create(
    'inodes',
    { ...waiting('i=0; while echo -n >/s/$i; do i=$((i+1)); done; sleep 900'), ...scratch },
    volumes({}),
  );
  for (const name of ['bystander', 'limited', 'layer', 'inodes']) await lab.until(name, isRunning, timeoutMs);

  await t.test(
    "a pod over its emptyDir's limit is evicted from a full disk while the API refuses writes",
    async (t) => {
      const refuse = async () => {
        throw new Error('no space left on device');
      };
      const { create, update, patch } = lab.client;
      Object.assign(lab.client, { create: refuse, update: refuse, patch: refuse });
      try {
        await trigger('limited');
        await freed('limited');
      } finally {
        Object.assign(lab.client, { create, update, patch });
      }
      t.match((await lab.until('limited', isEvicted, timeoutMs)).status?.message, 'Usage of EmptyDir volume "s"');
    },
  );

  await t.test('a container that fills the disk with its layer and ends there is removed', async (t) => {
    await trigger('layer');
    await freed('layer');
    t.equal((await lab.until('layer', (pod) => !isRunning(pod), timeoutMs)).status?.phase, 'Failed');
  });

  await t.test('the pod with the most files goes when inodes run out', async (t) => {
    await trigger('inodes');
    t.match((await lab.until('inodes', isEvicted, timeoutMs)).status?.message, 'low on resource: inodes');
    await freed('inodes');
  });

  await t.test('the pod with the most memory still runs, and no new pod is admitted', async (t) => {
    t.ok(isRunning(await lab.get('bystander')));
    await lab.create('late', {});
    t.match((await lab.until('late', isEvicted, timeoutMs)).status?.message, 'The node had condition: [DiskPressure]');
    const { items } = await lab.client.list(nodes, {});
    t.match(
      items[0]?.status?.conditions?.find(({ type }) => type === 'DiskPressure')?.message,
      /^kubelet has disk pressure: \w+fs\.\w+ fell below \w+ \(--eviction-hard\) on the file system of \//,
    );
  });
}
