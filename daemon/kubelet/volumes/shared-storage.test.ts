import t from 'tap';
import { node, pod } from '../../apimachinery/testing/objects.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { createLogger } from '../../lib/logger.ts';
import { requireNoOtherWriter } from './shared-storage.ts';

const hostPath = { path: '/data' };
const nodeAffinity = { required: { nodeSelectorTerms: [] } };
const claimed = { persistentVolumeClaim: { claimName: 'data' } };

const logger = createLogger('test', 'silent');
const offline = { client: { get: () => Promise.reject(new Error('not asked')) }, offline: {}, nodeName: 'n1', logger };

async function waits(source: object, spec?: object, directory = {}, mount = {}, metadata = {}, situation = {}) {
  const { isRunning = false, conditions = [], ...options } = { ...offline, ...situation };
  const volume = { name: 'data', ...source };
  const containers = [{ name: 'db', volumeMounts: [{ name: 'data', mountPath: '/data', ...mount }] }];
  const examine = async () => ({ fileSystem: 'ext4', isExported: false, ...directory });
  const claimed = spec && { claim: { metadata: {}, spec }, persistent: { metadata: {}, spec } };
  const db = { ...pod('db', { containers, volumes: [volume] }, { uid: 'first', ...metadata }), status: { conditions } };
  return requireNoOtherWriter(options, db, { volume, claimed, isRunning }, examine).then(
    () => false,
    (error: Error) => /other nodes can mount the volume data/.test(error.message) || Promise.reject(error),
  );
}

function lastSeen(nodeNames: string[]) {
  const networkClient = new FakeClient();
  networkClient.seed(nodes, ...nodeNames.map((name) => node(name)));
  return { networkClient };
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

t.test('it starts on a share if there is no other node', async (t) => {
  t.notOk(await waits({ nfs: {} }, undefined, {}, {}, {}, lastSeen(['n1'])));
  t.ok(await waits({ nfs: {} }, undefined, {}, {}, {}, lastSeen(['n1', 'n2'])));
});

t.test('one of several replicas starts on a share, unless its claim allows one writer', async (t) => {
  const replica = { ...lastSeen(['n1', 'n2']), conditions: [{ type: 'balsa.io/MayRunTwice', status: 'True' }] };
  t.notOk(await waits({ nfs: {} }, undefined, {}, {}, {}, replica));
  t.notOk(await waits(claimed, { nfs: {}, accessModes: ['ReadWriteMany'] }, {}, {}, {}, replica));
  t.ok(await waits(claimed, { nfs: {}, accessModes: ['ReadWriteOnce'] }, {}, {}, {}, replica));
});

t.test('a container restarts on a shared ReadWriteOnce claim only if a server knows its pod', async (t) => {
  const restart = (spec: object, get: () => Promise<unknown>, nodeNames = ['n1', 'n2']) =>
    waits(claimed, spec, {}, {}, {}, { client: { get }, offline: undefined, isRunning: true, ...lastSeen(nodeNames) });
  const unreachable = () => Promise.reject(new Error('no route'));
  for (const mode of ['ReadWriteOnce', 'ReadWriteOncePod']) {
    const onNfs = { nfs: {}, accessModes: [mode] };
    t.notOk(await restart(onNfs, async () => pod('db', {}, { uid: 'first' })));
    t.ok(await restart(onNfs, async () => pod('db', {}, { uid: 'second' })));
    t.ok(await restart(onNfs, unreachable));
    t.notOk(await restart(onNfs, unreachable, ['n1']), 'on the only node');
  }
  t.notOk(await restart({ nfs: {}, accessModes: ['ReadWriteMany'] }, unreachable));

  const accessModes = ['ReadWriteOnce'];
  const csiOn = (key: string, value: string) => {
    const nodeSelectorTerms = [{ matchExpressions: [{ key, operator: 'In', values: [value] }] }];
    return { csi: {}, accessModes, nodeAffinity: { required: { nodeSelectorTerms } } };
  };
  t.notOk(await restart({ hostPath, accessModes }, unreachable), "on the node's own disk");
  t.notOk(await restart(csiOn('openebs.io/nodeid', 'n1'), unreachable), "by a provisioner's own label");
  t.ok(await restart(csiOn('topology.kubernetes.io/zone', 'a'), unreachable), 'in a zone');
});
