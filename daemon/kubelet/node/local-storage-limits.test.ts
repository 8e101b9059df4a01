import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { type PodFields, pod } from '../../apimachinery/testing/objects.ts';
import { exceededStorageLimit } from './local-storage-limits.ts';
import { PodStorage } from './pod-storage.ts';

const limits = (size: string) => ({ resources: { limits: { 'ephemeral-storage': size } } });

t.test('a pod may keep no more on disk than it says', async (t) => {
  const directory = t.testdir();
  const paths = { root: join(directory, 'kubelet'), podLogs: join(directory, 'logs') };
  const volume = join(paths.root, 'pods/u/volumes/kubernetes.io~empty-dir/work/deep');
  mkdirSync(volume, { recursive: true });
  writeFileSync(join(volume, 'file'), Buffer.alloc(300 * 1024, 1));
  const exceeded = async (emptyDir: object, fields: PodFields = {}, layers = new Map()) => {
    const user = pod('p', { volumes: [{ name: 'work', emptyDir }], ...fields }, { namespace: 'n', uid: 'u' });
    return (await exceededStorageLimit(user, paths, layers))?.message;
  };
  t.equal(await exceeded({ sizeLimit: '1Mi' }), undefined);
  t.equal(await exceeded({ sizeLimit: '200Ki' }), 'Usage of EmptyDir volume "work" exceeds the limit "200Ki". ');

  const withLayer = (limit: string, initContainers = []) =>
    exceeded({}, { containers: [{ name: 'c', ...limits(limit) }], initContainers }, new Map([['c', 150 * 1024]]));
  t.equal(await withLayer('100Ki'), 'Container c exceeded its local ephemeral storage limit "100Ki". ');
  t.equal(await withLayer('400Ki'), 'Pod ephemeral local storage usage exceeds the total limit of containers 400Ki. ');
  t.equal(await withLayer('1Mi'), undefined);
  const sidecar = { name: 's', restartPolicy: 'Always', ...limits('1Mi') };
  t.equal(await withLayer('400Ki', [sidecar]), undefined, "a sidecar's limit counts");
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
