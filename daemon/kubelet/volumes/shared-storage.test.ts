import t from 'tap';
import { apiError } from '../../apimachinery/api-error.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import { confirmSoleWriter, whyShared } from './shared-storage.ts';

const hostname = 'kubernetes.io/hostname';
const hostPath = { path: '/data' };
const term = (key: string, ...values: string[]) => ({ matchExpressions: [{ key, operator: 'In', values }] });
const volumeOf = (source: object, ...nodeSelectorTerms: ReturnType<typeof term>[]) => ({
  metadata: {},
  spec: { ...source, ...(nodeSelectorTerms.length > 0 && { nodeAffinity: { required: { nodeSelectorTerms } } }) },
});

t.test('which volumes other nodes can mount', async (t) => {
  for (const [title, volume, type, isShared] of [
    ['a directory of this node', volumeOf({ hostPath }, term(hostname, 'n1')), 'ext4', false],
    ["a provisioner's own label", volumeOf({ local: hostPath }, term('openebs.io/nodeid', 'n1')), 'zfs', false],
    ['a directory on a share', volumeOf({ local: hostPath }, term(hostname, 'n1')), 'nfs4', true],
    ['no affinity', volumeOf({ hostPath }), 'ext4', true],
    ['two nodes', volumeOf({ hostPath }, term(hostname, 'n1', 'n2')), 'ext4', true],
    ['two terms', volumeOf({ hostPath }, term(hostname, 'n1'), term(hostname, 'n2')), 'ext4', true],
    ['a zone', volumeOf({ csi: {} }, term('topology.kubernetes.io/zone', 'a')), '', true],
    ['NFS', volumeOf({ nfs: {} }, term(hostname, 'n1')), '', true],
  ] as const)
    t.equal((await whyShared(volume, 'n1', async () => type)) !== undefined, isShared, title);
});

t.test('a single writer on shared storage needs a server that knows the pod', async (t) => {
  const db = pod('db', {}, { uid: 'first' });
  const confirm = (mode: string, get: () => Promise<unknown>, offline?: object) =>
    confirmSoleWriter({ client: { get } as never, nodeName: 'n1', offline }, db, {
      claim: { metadata: { name: 'data' }, spec: { accessModes: [mode] } },
      persistent: volumeOf({ nfs: {} }),
    });
  const unreachable = () => Promise.reject(apiError('ServiceUnavailable', 'no route'));
  for (const mode of ['ReadWriteOnce', 'ReadWriteOncePod']) {
    await t.resolves(confirm(mode, async () => db));
    await t.rejects(
      confirm(mode, async () => db, {}),
      /claim data .*runs from its checkpoint/,
    );
    await t.rejects(confirm(mode, unreachable), /no route/);
    await t.rejects(
      confirm(mode, async () => pod('db', {}, { uid: 'second' })),
      /was replaced/,
    );
  }
  await t.resolves(confirm('ReadWriteMany', unreachable, {}));
});
