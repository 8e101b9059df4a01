import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { exceededStorageLimit } from './local-storage-limits.ts';
import { PodStorage } from './pod-storage.ts';

const limits = (size: string) => ({ resources: { limits: { 'ephemeral-storage': size } } });

t.test('a pod may keep no more on disk than it says', async (t) => {
  const directory = t.testdir();
  const paths = { root: join(directory, 'kubelet'), podLogs: join(directory, 'logs') };
  const volume = join(paths.root, 'pods/u/volumes/kubernetes.io~empty-dir/work/deep');
  mkdirSync(volume, { recursive: true });
  writeFileSync(join(volume, 'file'), Buffer.alloc(300 * 1024, 1));
  const none = new Map<string, number>();
  const podWithEmptyDir = (sizeLimit: string | undefined, ...containers: Pod['spec']['containers']): Pod =>
    pod(
      'p',
      { containers, volumes: [{ name: 'work', emptyDir: sizeLimit === undefined ? {} : { sizeLimit } }] },
      { namespace: 'n', uid: 'u' },
    );
  t.equal(await exceededStorageLimit(podWithEmptyDir('1Mi', { name: 'c' }), paths, none), undefined);
  t.equal(
    (await exceededStorageLimit(podWithEmptyDir('200Ki', { name: 'c' }), paths, none))?.message,
    'Usage of EmptyDir volume "work" exceeds the limit "200Ki". ',
  );
  const layers = new Map([['c', 150 * 1024]]);
  t.equal(
    (await exceededStorageLimit(podWithEmptyDir(undefined, { name: 'c', ...limits('100Ki') }), paths, layers))?.message,
    'Container c exceeded its local ephemeral storage limit "100Ki". ',
  );
  t.equal(
    (await exceededStorageLimit(podWithEmptyDir(undefined, { name: 'c', ...limits('400Ki') }), paths, layers))?.message,
    'Pod ephemeral local storage usage exceeds the total limit of containers 400Ki. ',
  );
  t.equal(
    await exceededStorageLimit(podWithEmptyDir(undefined, { name: 'c', ...limits('1Mi') }), paths, layers),
    undefined,
  );
  const withSidecar = podWithEmptyDir(undefined, { name: 'c', ...limits('400Ki') });
  withSidecar.spec.initContainers = [{ name: 's', restartPolicy: 'Always', ...limits('1Mi') }];
  t.equal(await exceededStorageLimit(withSidecar, paths, layers), undefined, "a sidecar's limit counts");
});

t.test('what cannot be measured is an error, not empty', async (t) => {
  const root = join(t.testdir({ kubelet: 'not a directory' }), 'kubelet');
  const pod = {
    metadata: { uid: 'u' },
    spec: { containers: [], volumes: [{ name: 'w', emptyDir: { sizeLimit: '1' } }] },
  };
  await t.rejects(
    exceededStorageLimit(pod, { root, podLogs: root }, new Map()),
    /cannot measure disk usage.*Not a directory/,
  );
});

t.test("what a pod writes to /etc/hosts or its termination message counts as the pod's", async (t) => {
  const limited = pod('p', { containers: [{ name: 'c', ...limits('100Ki') }] }, { namespace: 'n', uid: 'u' });
  const content = 'x'.repeat(200 * 1024);
  for (const [name, files] of Object.entries({
    hosts: { 'etc-hosts': content },
    message: { containers: { c: { id: content } } },
  }))
    await t.test(name, async (t) => {
      const root = t.testdir({ pods: { u: files } });
      const paths = { root, podLogs: join(root, 'logs') };
      t.match((await exceededStorageLimit(limited, paths, new Map()))?.message, /exceeds the total limit/);
      const storage = new PodStorage({ paths } as never, undefined);
      const state = { pod: limited, runtime: { containers: [{ name: 'c', status: { logPath: '' } }] } } as never;
      t.ok((await storage.filesUsage(state, 'bytes')) >= content.length, 'also for the order of eviction');
      await storage.discard(state);
      t.ok((await storage.filesUsage(state, 'bytes')) < content.length, 'and a full disk gets it back');
    });
});
