import t from 'tap';
import type { PersistentVolume } from '../../apimachinery/types/core-v1.ts';
import { persistentvolumes, secrets } from '../../apimachinery/types/resources.ts';
import { generationAnnotation, localPathObject, localPathOf } from '../../volumes/directories/rules/volume.ts';
import { pointedAtPrimary } from '../../volumes/replication/rules/primary.ts';
import {
  type Replication,
  replicationAnnotation,
  replicationOf,
  secretOf,
  withReplication,
} from '../../volumes/replication/rules/record.ts';
import { copyReportPrefix } from '../../volumes/replication/rules/report.ts';
import { afterTransition, withoutDeletedCopy } from '../../volumes/replication/rules/transitions.ts';
import { serveApi } from '../testing/serve-api.ts';

const { server, client: admin } = await serveApi(t);
const leader = server.api.clientFor({ name: 'system:balsa-volumes', groups: ['system:masters'] });
const kubelet = (node: string) => server.api.clientFor({ name: `system:node:${node}`, groups: ['system:nodes'] });

/** The primary is on node a, the standby on b, and a former copy on c. */
async function createVolume(name: string, request?: Replication['request']) {
  const on = (node: string) => ({ id: node.repeat(8), node, path: `/${node}/${name}_default_data` });
  const record: Replication = {
    copies: ['a', 'b'].map((node) => ({ ...on(node), state: 'Current', decisions: 0 })),
    primary: 'a',
    request,
    formerCopies: [{ ...on('c'), fate: 'Delete' }],
  };
  const spec = { capacity: { storage: '1Gi' }, accessModes: ['ReadWriteOnce'] };
  const manifest = withReplication(localPathObject({ ...on('a'), volume: name }, spec), record);
  await leader.create(persistentvolumes, manifest);

  const patch = (node: string, body: object) =>
    kubelet(node).patch(persistentvolumes, { name }, body, { type: 'merge', subresource: 'status' });
  const annotate = (node: string, key: string, value: unknown) =>
    patch(node, { metadata: { annotations: { [key]: value === null ? null : JSON.stringify(value) } } });
  return { name, record, manifest, patch, annotate };
}

t.test('the nodes of all copies read the volume, and only the pair reads its Secret', async (t) => {
  const { name, record } = await createVolume('pvc-read');
  const secret = secretOf(name, record);
  await admin.create(secrets, { metadata: secret });

  for (const node of ['a', 'b', 'c']) await t.resolves(kubelet(node).get(persistentvolumes, { name }));
  await t.rejects(kubelet('d').get(persistentvolumes, { name }), /no relationship/);
  for (const node of ['a', 'b']) await t.resolves(kubelet(node).get(secrets, secret));
  await t.rejects(kubelet('c').get(secrets, secret), /no relationship/);
  await t.rejects(kubelet('a').get(secrets, { ...secret, namespace: 'default' }), /no relationship/);
  const otherPair = secret.name.replace('bbbbbbbb', 'cccccccc');
  await t.rejects(kubelet('a').get(secrets, { ...secret, name: otherPair }), /no relationship/);
});

t.test('a node changes the record only by its own transitions', async (t) => {
  const { record, annotate } = await createVolume('pvc-record');
  const alone = afterTransition(record, 'a', 'outdatePeer')!;
  for (const forged of [alone, { ...record, primary: 'b' }, { ...record, formerCopies: [] }, 'damaged', null])
    await t.rejects(annotate('b', replicationAnnotation, forged), /transition of its own copy/);

  await t.resolves(annotate('a', replicationAnnotation, alone));
  await t.rejects(annotate('b', replicationAnnotation, record), /transition of its own copy/);
  await t.resolves(annotate('c', replicationAnnotation, withoutDeletedCopy(alone, 'c', 'cccccccc')));
});

t.test('the standby writes its own report, and nothing of what the primary reports', async (t) => {
  const { patch, annotate } = await createVolume('pvc-report');
  const key = `${copyReportPrefix}bbbbbbbb`;
  await t.resolves(annotate('b', key, { syncedPercent: 40 }));
  for (const report of [{}, null]) await t.rejects(annotate('a', key, report), /not the report of its own copy/);
  for (const report of [[], { problem: 1 }, { device: {} }, { verified: null }, { problem: 'x'.repeat(5000) }])
    await t.rejects(annotate('b', key, report), /malformed or longer/);

  await t.rejects(patch('b', { status: { reason: 'DirectoryRemoved' } }), /only on its own copy/);
  await t.rejects(annotate('b', generationAnnotation, 7), /only on its own copy/);
  await t.resolves(annotate('a', generationAnnotation, 7));
});

t.test('the volume can be pointed at the stored primary, and nowhere else', async (t) => {
  const { record, manifest, annotate } = await createVolume('pvc-point', { type: 'Failover', to: 'b' });
  const won = afterTransition(record, 'b', 'outdatePeer')!;
  await t.rejects(leader.update(persistentvolumes, pointedAtPrimary(withReplication(manifest, won))), /immutable/);

  const stored = await annotate('b', replicationAnnotation, won);
  await t.resolves(leader.update(persistentvolumes, stored), 'other updates need not repoint it');
  const pointed = pointedAtPrimary(stored);
  const elsewhere: PersistentVolume = { ...pointed, spec: { ...pointed.spec, hostPath: { path: '/pvc-point_a_b' } } };
  await t.rejects(leader.update(persistentvolumes, elsewhere), /immutable/);
  t.match(localPathOf(await leader.update(persistentvolumes, pointed)), { node: 'b', path: /^\/b\// });
});

t.test('an old manifest brings no record back', async (t) => {
  const { name, record, manifest, annotate } = await createVolume('pvc-old');
  await annotate('a', replicationAnnotation, afterTransition(record, 'a', 'outdatePeer'));
  await t.rejects(admin.update(persistentvolumes, manifest), /only Balsa changes/);
  await t.rejects(admin.update(persistentvolumes, { ...manifest, metadata: { name } }), /only Balsa changes/);
  const renamed = { ...manifest, metadata: { ...manifest.metadata, name: 'pvc-other' } };
  await t.rejects(admin.create(persistentvolumes, renamed), /another volume/);

  await admin.patch(persistentvolumes, { name }, { metadata: { finalizers: null } }, { type: 'merge' });
  await admin.delete(persistentvolumes, { name });
  t.match(replicationOf(await admin.create(persistentvolumes, manifest)), {
    copies: [{ state: 'Unconfirmed' }, { state: 'Unconfirmed' }],
    formerCopies: [{ fate: 'Keep' }],
  });
});
