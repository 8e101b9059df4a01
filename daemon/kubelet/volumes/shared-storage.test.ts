import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { requireNoOtherWriter } from './shared-storage.ts';

const hostPath = { path: '/data' };
const nodeAffinity = { required: { nodeSelectorTerms: [] } };
const claimed = { persistentVolumeClaim: { claimName: 'data' } };

async function waits(source: object, spec?: object, directory: object = {}, mount = {}, metadata = {}) {
  const containers = [{ name: 'db', volumeMounts: [{ name: 'data', mountPath: '/data', ...mount }] }];
  const examine = async () => ({ fileSystem: 'ext4', isExported: false, ...directory });
  const persistent = spec && { metadata: {}, spec };
  return requireNoOtherWriter(
    pod('db', { containers, volumes: [{ name: 'data', ...source }] }, metadata),
    { name: 'data', ...source },
    persistent,
    examine,
  ).then(
    () => false,
    (error: Error) => /other nodes can mount the volume data/.test(error.message) || Promise.reject(error),
  );
}

t.test("a pod of the checkpoint starts on the node's own disk", async (t) => {
  t.notOk(await waits(claimed, { hostPath }), 'a hostPath PersistentVolume without an affinity');
  t.notOk(await waits(claimed, { local: hostPath, nodeAffinity }, { fileSystem: 'zfs' }));
  t.notOk(await waits(claimed, { local: hostPath, nodeAffinity }, { isExported: true }), 'exported, but tied to it');
  t.notOk(await waits({ hostPath }));
  t.notOk(await waits({ emptyDir: {} }));
});

t.test('it waits if it writes where other nodes can', async (t) => {
  for (const mode of ['ReadWriteOnce', 'ReadWriteOncePod', 'ReadWriteMany'])
    t.ok(await waits(claimed, { nfs: {}, accessModes: [mode] }), mode);
  t.ok(await waits({ nfs: {} }), 'NFS without a claim');
  t.ok(await waits({ hostPath }, undefined, { fileSystem: 'cifs' }), 'a share that the host has mounted');
  t.ok(await waits(claimed, { local: hostPath, nodeAffinity }, { fileSystem: 'nfs4' }), 'despite an affinity');
  t.ok(await waits(claimed, { hostPath }, { isExported: true }), 'on the NFS server itself');
  t.ok(await waits(claimed, { csi: {} }));
});

t.test('it starts if it only reads, is never moved, or may run twice', async (t) => {
  t.notOk(await waits({ nfs: {} }, undefined, {}, {}, { annotations: { 'balsa.io/fast-failover': 'true' } }));
  t.notOk(await waits({ nfs: { readOnly: true } }));
  t.notOk(await waits(claimed, { nfs: {} }, {}, { readOnly: true }));
  t.notOk(await waits({ nfs: {} }, undefined, {}, {}, { ownerReferences: [{ kind: 'DaemonSet', controller: true }] }));
});
