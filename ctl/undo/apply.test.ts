import t from 'tap';
import { apiError } from '../../daemon/apimachinery/api-error.ts';
import { GrpcError, grpcStatus } from '../../daemon/transport/grpc/status.ts';
import { applyUndo } from './apply.ts';

const objectOf = (kind: string, name: string, fields = {}) => ({
  apiVersion: 'v1',
  kind,
  metadata: { name, uid: name, resourceVersion: '1' },
  ...fields,
});
const stepFor = (old, more = {}) => ({
  subject: { key: { name: old.metadata.name }, name: old.metadata.name },
  old,
  ...more,
});

/** Applies the steps to a cluster that has the objects `now`, and answers writes with `refusals` by name. */
async function undo(steps: object[], now: object[] = [], refusals = {}) {
  const written: string[] = [];
  async function write(_, object) {
    const { name } = object.metadata;
    if (refusals[name]) throw refusals[name];
    written.push(name);
    return object;
  }
  const api = {
    get: async (_, { name }) =>
      now.find(({ metadata }) => metadata.name === name) ?? Promise.reject(apiError('NotFound', '')),
    create: write,
    update: write,
    backups: { grant: async ({ id }) => refusals[id] && Promise.reject(refusals[id]) },
  };
  const errors: string[] = [];
  for await (const { error } of applyUndo(api, { subject: {}, preview: { notes: [] }, steps }))
    if (error !== undefined) errors.push(error);
  return { written, errors };
}

t.test('an object that has changed since the diff is left as it is, and the others are restored', async (t) => {
  const [old, present, edited] = ['1', '2', '3'].map((value) => objectOf('ConfigMap', 'map', { data: { value } }));
  const withMetadata = (metadata: object) => ({ ...present, metadata: { ...present.metadata, ...metadata } });
  const other = stepFor(objectOf('ConfigMap', 'other'));
  const left = { written: ['other'], errors: ['it has changed since the diff was made, and is left as it is'] };
  for (const [how, now] of Object.entries({
    edited: [edited],
    deleted: [],
    'created again': [withMetadata({ uid: 'next' })],
    terminating: [withMetadata({ deletionTimestamp: '2026-01-01T00:00:00Z' })],
  }))
    t.same(await undo([stepFor(old, { present }), other], now), left, how);
  t.same(await undo([stepFor(old), other], [present]), left, 'created');
  t.same(await undo([stepFor(old, { present })], [present]), { written: ['map'], errors: [] }, 'unchanged');
});

t.test('a volume that was released meanwhile does not get the policy Delete back', async (t) => {
  const volume = (persistentVolumeReclaimPolicy: string, phase: string) =>
    objectOf('PersistentVolume', 'disk', { spec: { persistentVolumeReclaimPolicy }, status: { phase } });
  const step = stepFor(volume('Delete', 'Bound'), { present: volume('Retain', 'Bound') });
  const { written, errors } = await undo([step], [volume('Retain', 'Released')]);
  t.same(written, []);
  t.match(errors, [/would delete its data. Undo the claim first/]);
});

t.test('no workload is restored after its claim has failed to get its volume or its backup', async (t) => {
  const volume = (claimRef: object) => objectOf('PersistentVolume', 'disk', { spec: { claimRef } });
  const present = volume({ name: 'data', uid: 'gone' });
  const reservation = stepFor(volume({ name: 'data' }), { present, isReservation: true });
  const backup = { id: 'backup', origin: 'earlier namespace' };
  const claim = stepFor(objectOf('PersistentVolumeClaim', 'data', { spec: {} }), { backup });
  const steps = [reservation, claim, stepFor(objectOf('StatefulSet', 'db'))];
  const denied = new GrpcError(grpcStatus.permissionDenied, 'denied');
  t.same((await undo(steps, [present])).written, ['disk', 'data', 'db']);
  t.same((await undo(steps, [volume({ name: 'other' })])).written, [], 'another claim has taken the volume');
  for (const name of ['backup', 'data'])
    t.same(await undo(steps, [present], { [name]: denied }), { written: ['disk'], errors: ['denied'] }, name);
});

t.test('an outage ends the undo, and an endless conflict only its step', async (t) => {
  const steps = ['first', 'second'].map((name) => stepFor(objectOf('ConfigMap', name)));
  await t.rejects(undo(steps, [], { first: new GrpcError(grpcStatus.unavailable, 'no server') }), /no server/);
  const first = new GrpcError(grpcStatus.aborted, 'conflict');
  t.same(await undo(steps, [], { first }), { written: ['second'], errors: ['conflict'] });
});

t.test('a timeout or a full quota fails only its own step', async (t) => {
  const steps = ['first', 'second'].map((name) => stepFor(objectOf('ConfigMap', name)));
  for (const code of [grpcStatus.deadlineExceeded, grpcStatus.resourceExhausted])
    t.same((await undo(steps, [], { first: new GrpcError(code, 'refused') })).written, ['second'], String(code));
});
