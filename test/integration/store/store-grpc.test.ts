import { once } from 'node:events';
import { createFileRegistry, fromBinary, fromJson, type JsonValue, toBinary, toJson } from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { Client, credentials, Metadata, type ServiceError } from '@grpc/grpc-js';
import t, { type Test } from 'tap';
import { etcdDescriptors } from '../../../proto/generated/etcd/descriptors.ts';
import { startDebianCluster } from '../../harness/debian-etcd.ts';
import { startBesideEtcd } from './beside-etcd.ts';
import { freePlaces, startBalsaCluster } from './members.ts';

// etcd's API as a library speaks it, at its edges: the same messages to Balsa's store and to Debian's etcd, the same answers and errors.

t.setTimeout(300_000);
const { balsa, etcd, directory } = await startBesideEtcd(t);
const connect = (endpoint: string) =>
  new Client(endpoint, credentials.createInsecure(), {
    'grpc.max_send_message_length': -1,
    'grpc.max_receive_message_length': -1,
  });
const sides = [connect(`127.0.0.1:${balsa.clientAddress?.port}`), connect(etcd.endpoint)] as const;
t.teardown(() => {
  for (const side of sides) side.close();
});

const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, Buffer.from(etcdDescriptors, 'base64')));
const asIs = (bytes: Buffer) => bytes;
const bytesFields = new Set(['key', 'range_end', 'value']);

/** Requests are written in JSON, with plain text for bytes. */
type Fields = { readonly [name: string]: unknown };
const inBase64 = (fields: unknown, name = ''): JsonValue => {
  if (typeof fields === 'string' && bytesFields.has(name)) return Buffer.from(fields, 'latin1').toString('base64');
  if (Array.isArray(fields)) return fields.map((each) => inBase64(each, name));
  if (typeof fields !== 'object' || fields === null) return fields as JsonValue;
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, inBase64(value, key)]));
};

/** `Service/Method` of etcd's, and how its messages are written. */
function methodOf(name: string) {
  const [service = '', method = ''] = name.split('/');
  const { input, output } = registry
    .getService(`etcdserverpb.${service}`)!
    .methods.find((each) => each.name === method)!;
  const newer = service === 'Maintenance' && method === 'Alarm' ? ['header'] : undefined;
  return {
    path: `/etcdserverpb.${name}`,
    encode: (fields: Fields) => Buffer.from(toBinary(input, fromJson(input, inBase64(fields)))),
    decode: (bytes: Buffer) =>
      comparable(toJson(output, fromBinary(output, bytes), { useProtoFieldName: true }), newer),
  };
}

/** Without what names the one who answers, and what etcd has begun to tell after 3.4. */
function comparable(message: JsonValue, newer: readonly string[] = ['hash_revision']): JsonValue {
  if (Array.isArray(message)) return message.map((each) => comparable(each));
  if (typeof message !== 'object' || message === null) return message;
  // What remains of a lease depends on the clock.
  const left = ['cluster_id', 'member_id', 'raft_term', ...newer, ...('grantedTTL' in message ? ['TTL'] : [])];
  // etcd reads the keys of a lease from a Go map, whose order is random.
  if ('grantedTTL' in message && Array.isArray(message['keys'])) message['keys'].sort();
  const fields = Object.entries(message).filter(([name]) => !left.includes(name));
  return Object.fromEntries(fields.map(([name, value]) => [name, comparable(value)]));
}

type Call = readonly [method: string, fields: Fields];

function ask(side: Client, [name, fields]: Call, metadata = new Metadata()): Promise<unknown> {
  const { path, encode, decode } = methodOf(name);
  return new Promise((resolve) => {
    side.makeUnaryRequest(path, asIs, asIs, encode(fields), metadata, (error: ServiceError | null, answer?: Buffer) =>
      resolve(answer === undefined ? { code: error?.code, details: error?.details } : decode(answer)),
    );
  });
}

const short = (call: unknown) => JSON.stringify(call).slice(0, 200);

async function same(t: Test, calls: readonly Call[], metadata?: readonly Metadata[]): Promise<void> {
  for (const call of calls) {
    const [ours, theirs] = await Promise.all(sides.map((side, index) => ask(side, call, metadata?.[index])));
    t.strictSame(ours, theirs, short(call));
  }
}

const range = (fields: Fields): Call => ['KV/Range', fields];
const put = (fields: Fields): Call => ['KV/Put', fields];
const remove = (fields: Fields): Call => ['KV/DeleteRange', fields];
const txn = (fields: Fields): Call => ['KV/Txn', fields];
const everything = { key: '\0', range_end: '\0' };

t.test('ranges', async (t) => {
  const targets = ['KEY', 'VERSION', 'CREATE', 'MOD', 'VALUE'];
  await same(t, [
    put({ key: 'a', value: '5' }),
    put({ key: 'b', value: '4' }),
    put({ key: 'c', value: '3' }),
    put({ key: 'b', value: '2' }),
    put({ key: 'd', value: '' }),
    put({ key: 'a', value: '1' }),
    put({ key: 'a', value: '9' }),
    put({ key: 'e', value: '7' }),
    range({}),
    range({ range_end: 'z' }),
    range({ key: 'a' }),
    range({ key: 'd' }),
    range({ key: 'x' }),
    range({ key: 'a', range_end: 'a' }),
    range({ key: 'c', range_end: 'a' }),
    range({ key: 'a', range_end: '\0' }),
    range({ key: '\0', range_end: 'c' }),
    range(everything),
    ...[-1, 0, 1, 4, 5, 6].flatMap((limit) => [
      range({ ...everything, limit }),
      range({ ...everything, limit, count_only: true }),
      range({ ...everything, limit, keys_only: true, sort_order: 'DESCEND' }),
      range({ ...everything, limit, min_mod_revision: 4 }),
      range({ ...everything, limit, sort_target: 'VALUE' }),
    ]),
    range({ key: 'a', count_only: true }),
    range({ key: 'x', count_only: true }),
    range({ key: 'x', range_end: 'b', count_only: true }),
    ...targets.flatMap((sort_target) =>
      ['NONE', 'ASCEND', 'DESCEND'].flatMap((sort_order) => [
        range({ ...everything, sort_target, sort_order }),
        range({ ...everything, sort_target, sort_order, limit: 2, keys_only: true }),
        range({ ...everything, sort_target, sort_order, limit: 2, revision: 5 }),
      ]),
    ),
    ...['min_mod_revision', 'max_mod_revision', 'min_create_revision', 'max_create_revision'].flatMap((bound) => [
      range({ ...everything, [bound]: 4 }),
      range({ ...everything, [bound]: 99 }),
      range({ ...everything, [bound]: -1 }),
      range({ ...everything, [bound]: 4, limit: 1 }),
      range({ ...everything, [bound]: 4, count_only: true }),
    ]),
    ...[-5, 1, 2, 3, 9, 10, '9223372036854775807'].flatMap((revision) => [
      range({ ...everything, revision }),
      range({ key: 'a', revision, serializable: true }),
      range({ key: 'a', revision, count_only: true }),
    ]),
  ]);
});

t.test('writes', (t) =>
  same(t, [
    put({}),
    put({ value: 'x' }),
    put({ key: 'p' }),
    put({ key: 'p', value: 'v', prev_kv: true }),
    put({ key: 'p', ignore_value: true }),
    put({ key: 'p', ignore_value: true, prev_kv: true }),
    put({ key: 'p', value: 'x', ignore_value: true }),
    put({ key: 'none', ignore_value: true }),
    put({ key: 'none', ignore_lease: true }),
    put({ key: 'p', value: 'l', ignore_lease: true }),
    put({ key: 'p', value: 'l', ignore_lease: true, lease: 4 }),
    put({ key: 'p', value: 'l', lease: 4 }),
    put({ key: 'p', value: 'l', lease: -4 }),
    put({ key: 'none', ignore_value: true, lease: 4 }),
    put({ key: '\xff\x00\xfe', value: '\x00\xff' }),
    range({ key: '\xff', range_end: '\0' }),
    remove({}),
    remove({ range_end: 'x' }),
    remove({ key: 'none' }),
    remove({ key: 'none', prev_kv: true }),
    remove({ key: 'p', range_end: 'a' }),
    remove({ key: 'p', range_end: 'p' }),
    remove({ key: 'p', prev_kv: true }),
    remove({ key: 'p', prev_kv: true }),
    remove({ key: 'd', range_end: '\0', prev_kv: true }),
    remove(everything),
    remove(everything),
    range(everything),
  ]),
);

t.test('the size of requests', async (t) => {
  const mebibyte = 1024 * 1024;
  const sizes = [1.5 * mebibyte - 200, 1.5 * mebibyte + 1, 2 * mebibyte - 100, 2 * mebibyte + 1, 5 * mebibyte];
  await same(
    t,
    sizes.flatMap((size) => [
      put({ key: 'large', value: 'x'.repeat(size) }),
      txn({ success: [{ request_put: { key: 'large', value: 'x'.repeat(size) } }] }),
      range({ key: 'x'.repeat(size), count_only: true }),
    ]),
  );
  await same(t, [remove({ key: 'large' })]);
});

t.test('transactions', async (t) => {
  const putOp = (key: string, more: Fields = {}) => ({ request_put: { key, value: 'v', ...more } });
  const rangeOp = (key: string, more: Fields = {}) => ({ request_range: { key, ...more } });
  const removeOp = (key: string, more: Fields = {}) => ({ request_delete_range: { key, ...more } });
  const txnOp = (fields: Fields) => ({ request_txn: fields });
  const results = ['EQUAL', 'NOT_EQUAL', 'GREATER', 'LESS'];
  const never = [{ key: 'none', target: 'VERSION', version: 9 }];
  await same(t, [
    put({ key: 'a', value: '1' }),
    put({ key: 'b', value: '2' }),
    put({ key: 'b', value: '1' }),
    txn({}),
    txn({ compare: [{}] }),
    txn({ compare: [{ key: 'a' }] }),
    txn({ compare: [{ key: 'none' }] }),
    txn({ compare: [{ key: 'none', target: 'VALUE' }] }),
    txn({ compare: [{ key: 'a', target: 'VALUE' }] }),
    ...['a', 'none'].flatMap((key) =>
      results.flatMap((result) => [
        txn({ compare: [{ key, result, target: 'VERSION', version: 1 }] }),
        txn({ compare: [{ key, result, target: 'CREATE', create_revision: 3 }] }),
        txn({ compare: [{ key, result, target: 'MOD', mod_revision: 0 }] }),
        txn({ compare: [{ key, result, target: 'VALUE', value: '1' }] }),
        txn({ compare: [{ key, result, target: 'LEASE', lease: 0 }] }),
        txn({ compare: [{ key, range_end: 'c', result, target: 'VALUE', value: '1' }] }),
        txn({ compare: [{ key, range_end: '\0', result, target: 'VERSION', version: 1 }] }),
        // What is compared with is of another kind than what it is compared to.
        txn({ compare: [{ key, result, target: 'MOD', version: 1 }] }),
      ]),
    ),
    txn({ compare: never, success: [putOp('a')], failure: [rangeOp('a'), rangeOp('b', { revision: 3 })] }),
    txn({ success: [putOp('a'), rangeOp('a'), removeOp('b', { prev_kv: true }), rangeOp('b')] }),
    txn({ success: [putOp('a', { prev_kv: true }), putOp('c', { prev_kv: true })] }),
    txn({ success: [{}] }),
    txn({ failure: [{}] }),
    txn({ success: [rangeOp('')] }),
    txn({ success: [putOp('')] }),
    txn({ success: [removeOp('')] }),
    txn({ failure: [putOp('')] }),
    txn({ success: [putOp('a', { ignore_value: true })] }),
    txn({ success: [putOp('none', { ignore_lease: true })] }),
    txn({ success: [putOp('new', { value: '' }), putOp('none', { value: '', ignore_value: true })] }),
    txn({ success: [putOp('new'), putOp('x', { lease: 5 })] }),
    txn({ success: [putOp('new'), rangeOp('a', { revision: 1000 })] }),
    txn({ success: [putOp('new'), rangeOp('a', { revision: -1 })] }),
    txn({ success: [rangeOp('a', { revision: -1 })] }),
    txn({ success: [rangeOp('a', { revision: 1000 })] }),
    txn({ compare: never, success: [rangeOp('a', { revision: 1000 })] }),
    range({ key: 'new' }),
    txn({ success: [putOp('x'), putOp('x')] }),
    txn({ success: [putOp('x')], failure: [putOp('x')] }),
    txn({ success: [putOp('x'), removeOp('x')] }),
    txn({ success: [putOp('x'), removeOp('a', { range_end: 'x' })] }),
    txn({ success: [putOp('x'), removeOp('a', { range_end: 'y' })] }),
    txn({ success: [removeOp('a', { range_end: 'y' }), removeOp('a')] }),
    txn({ failure: [putOp('x'), putOp('x')] }),
    txn({ success: [txnOp({ success: [putOp('x')], failure: [putOp('x')] })] }),
    txn({ success: [txnOp({ success: [putOp('x')] }), txnOp({ success: [putOp('x')] })] }),
    txn({ success: [txnOp({ success: [putOp('x')] }), txnOp({ failure: [putOp('x')] })] }),
    txn({ success: [putOp('x'), txnOp({ failure: [putOp('x')] })] }),
    txn({ success: [putOp('x'), txnOp({ failure: [removeOp('x')] })] }),
    txn({ success: [removeOp('x'), txnOp({ failure: [putOp('x')] })] }),
    txn({ success: [txnOp({ failure: [removeOp('x')] }), txnOp({ success: [putOp('x')] })] }),
    txn({
      success: [
        putOp('n1'),
        txnOp({
          compare: [{ key: 'n1', target: 'VERSION', version: 0 }],
          success: [rangeOp('n1'), txnOp({ compare: never, failure: [putOp('n3')] })],
          failure: [putOp('n2')],
        }),
        txnOp({ compare: never, success: [putOp('n4')], failure: [removeOp('a')] }),
        rangeOp('n', { range_end: 'o' }),
      ],
    }),
    txn({ success: Array.from({ length: 128 }, (_, index) => putOp(`m${index}`)) }),
    txn({ success: Array.from({ length: 129 }, (_, index) => putOp(`m${index}`)) }),
    txn({ failure: Array.from({ length: 129 }, (_, index) => putOp(`m${index}`)) }),
    txn({ compare: Array.from({ length: 129 }, () => ({ key: 'a' })) }),
    txn({ success: [txnOp({ success: Array.from({ length: 127 }, (_, index) => putOp(`m${index}`)) })] }),
    txn({ success: [txnOp({ success: Array.from({ length: 128 }, (_, index) => putOp(`m${index}`)) })] }),
    range({ ...everything, count_only: true }),
    remove({ key: 'm', range_end: 'n' }),
  ]);
});

t.test('compaction', (t) =>
  same(t, [
    put({ key: 'h', value: '1' }),
    ['KV/Compact', {}],
    ['KV/Compact', { revision: -1 }],
    ['KV/Compact', { revision: 10_000 }],
    ['Maintenance/HashKV', {}],
    ['Maintenance/HashKV', { revision: 20 }],
    ['Maintenance/HashKV', { revision: 10_000 }],
    ['KV/Compact', { revision: 20, physical: true }],
    ['KV/Compact', { revision: 20 }],
    ['KV/Compact', { revision: 10 }],
    ['Maintenance/HashKV', { revision: 10 }],
    ['Maintenance/HashKV', { revision: 21 }],
    ['Maintenance/HashKV', {}],
    range({ ...everything, revision: 19 }),
    range({ ...everything, revision: 20 }),
    range({ ...everything, revision: 21 }),
    txn({ success: [{ request_range: { key: 'a', revision: 19 } }] }),
    txn({ success: [{ request_range: { key: 'a', revision: 20 } }] }),
    txn({ success: [{ request_put: { key: 'a' } }, { request_range: { key: 'a', revision: 19 } }] }),
  ]),
);

t.test('leases', (t) =>
  same(t, [
    ['Lease/LeaseLeases', {}],
    ['Lease/LeaseGrant', { ID: 5, TTL: 1000 }],
    ['Lease/LeaseGrant', { ID: 5, TTL: 1000 }],
    ['Lease/LeaseGrant', { ID: -5, TTL: 1000 }],
    ['Lease/LeaseGrant', { ID: 6, TTL: 9_000_000_000 }],
    ['Lease/LeaseGrant', { ID: 7, TTL: 9_000_000_001 }],
    ['Lease/LeaseTimeToLive', { ID: 5 }],
    ['Lease/LeaseTimeToLive', { ID: 5, keys: true }],
    ['Lease/LeaseTimeToLive', { ID: 9 }],
    ['Lease/LeaseTimeToLive', {}],
    put({ key: 'l1', value: 'x', lease: 5 }),
    put({ key: 'l2', value: 'x', lease: -5 }),
    put({ key: 'l2', value: 'y', ignore_lease: true }),
    range({ key: 'l', range_end: 'm' }),
    txn({ compare: [{ key: 'l1', target: 'LEASE', lease: 5 }], success: [{ request_put: { key: 'l3', lease: 5 } }] }),
    ['Lease/LeaseTimeToLive', { ID: 5, keys: true }],
    put({ key: 'l1', value: 'y' }),
    ['Lease/LeaseTimeToLive', { ID: 5, keys: true }],
    ['Lease/LeaseRevoke', { ID: 5 }],
    ['Lease/LeaseRevoke', { ID: 5 }],
    ['Lease/LeaseRevoke', {}],
    ['Lease/LeaseRevoke', { ID: -5 }],
    ['Lease/LeaseLeases', {}],
    ['Lease/LeaseRevoke', { ID: 6 }],
    range({ key: 'l', range_end: 'm' }),
  ]),
);

/** What is sent on a stream, what is done beside it, and for how many messages is waited then. */
type Step = { readonly send: Fields } | { readonly call: Call } | { readonly expect: number };

async function converse(side: Client, name: string, steps: readonly Step[]): Promise<unknown[]> {
  const { path, encode, decode } = methodOf(name);
  const stream = side.makeBidiStreamRequest(path, asIs, asIs, new Metadata());
  const answers: unknown[] = [];
  stream.on('data', (message: Buffer) => {
    answers.push(decode(message));
  });
  stream.on('error', () => {});
  let expected = 0;
  for (const step of steps) {
    if ('send' in step) stream.write(encode(step.send));
    else if ('call' in step) await ask(side, step.call);
    else {
      expected += step.expect;
      while (answers.length < expected) await once(stream, 'data');
    }
  }
  stream.cancel();
  return answers;
}

async function sameStream(t: Test, name: string, conversations: Readonly<Record<string, readonly Step[]>>) {
  for (const [what, steps] of Object.entries(conversations)) {
    const [ours, theirs] = await Promise.all(sides.map((side) => converse(side, name, steps)));
    t.strictSame(ours, theirs, what);
  }
}

t.test('watches', async (t) => {
  const create = (fields: Fields): Step => ({ send: { create_request: fields } });
  const cancel = (watch_id: number): Step => ({ send: { cancel_request: { watch_id } } });
  const does = (...calls: Call[]): Step[] => calls.map((call) => ({ call }));
  const expect = (expected: number): Step => ({ expect: expected });
  const writes = does(
    put({ key: 'w1', value: 'a' }),
    put({ key: 'w1', value: 'b' }),
    put({ key: 'v', value: 'x' }),
    remove({ key: 'w1' }),
    txn({ success: [{ request_put: { key: 'w2' } }, { request_put: { key: 'w1' } }, { request_put: { key: 'v' } }] }),
    remove({ key: 'w', range_end: 'x' }),
    put({ key: 'w9', value: 'last' }),
  );
  const w = { key: 'w', range_end: 'x' };
  const last = does(put({ key: 'w9', value: 'end' }));
  await sameStream(t, 'Watch/Watch', {
    'a range': [create(w), expect(1), ...writes, expect(6)],
    'one key': [create({ key: 'w1' }), expect(1), ...writes, expect(5)],
    'with what was before': [create({ ...w, prev_kv: true }), expect(1), ...writes, expect(6)],
    'no puts': [create({ ...w, filters: ['NOPUT'] }), expect(1), ...writes, expect(2)],
    'no deletions': [create({ ...w, filters: ['NODELETE'] }), expect(1), ...writes, expect(4)],
    neither: [create({ ...w, filters: ['NODELETE', 'NOPUT'] }), create(w), expect(2), ...last, expect(1)],
    'from the beginning': [create({ ...w, start_revision: 1 }), expect(2)],
    'from before the compaction, one that is not there any more': [
      create({ ...w, start_revision: 1 }),
      expect(2),
      cancel(0),
      create(w),
      expect(1),
    ],
    'from a revision to come': [create({ ...w, start_revision: 100_000 }), expect(1), ...last, cancel(0), expect(1)],
    'from a negative revision': [create({ ...w, start_revision: -1 }), expect(1), ...last, expect(1)],
    everything: [create({ key: '', range_end: '\0' }), expect(1), ...last, expect(1)],
    'the empty key': [create({}), create(w), expect(2), ...last, expect(1)],
    'an empty range': [create({ key: 'x', range_end: 'w' }), create({ key: 'x', range_end: 'x' }), expect(2)],
    ids: [
      create({ ...w, watch_id: 3 }),
      create({ ...w, watch_id: 3 }),
      create({ ...w, watch_id: 1 }),
      create({ ...w, watch_id: -7 }),
      create({ key: 'none' }),
      create({ key: 'none' }),
      create({ key: 'none' }),
      expect(7),
      cancel(1),
      cancel(1),
      cancel(55),
      create({ ...w, watch_id: 1 }),
      expect(2),
    ],
    progress: [
      create(w),
      expect(1),
      { send: { progress_request: {} } },
      expect(1),
      create({ key: 'none' }),
      expect(1),
      { send: { progress_request: {} } },
      expect(1),
    ],
    'progress of nothing': [{ send: { progress_request: {} } }, create(w), expect(1)],
    'nothing at all': [{ send: {} }, create(w), expect(1)],
  });
});

t.test('keeping leases', (t) =>
  sameStream(t, 'Lease/LeaseKeepAlive', {
    'one after the other': [
      { call: ['Lease/LeaseGrant', { ID: 20, TTL: 500 }] },
      { send: { ID: 20 } },
      { send: { ID: 21 } },
      { send: {} },
      { send: { ID: 20 } },
      { expect: 4 },
      { call: ['Lease/LeaseRevoke', { ID: 20 }] },
      { send: { ID: 20 } },
      { expect: 1 },
    ],
  }),
);

t.test('users', async (t) => {
  const grant = (name: string, permType: string, key: string, range_end = ''): Call => [
    'Auth/RoleGrantPermission',
    { name, perm: { permType, key, range_end } },
  ];
  await same(t, [
    remove(everything),
    ['Auth/Authenticate', { name: 'root', password: 'r' }],
    ['Auth/UserAdd', { name: 'root', password: 'r' }],
    ['Auth/UserAdd', { name: '', password: 'r' }],
    ['Auth/UserAdd', { name: 'empty', password: '' }],
    ['Auth/UserAdd', { name: 'certificate', options: { no_password: true } }],
    ['Auth/UserAdd', { name: 'certificate', password: 'x', options: { no_password: true } }],
    ['Auth/UserAdd', { name: 'u', password: 'u' }],
    ['Auth/UserAdd', { name: 'writer', password: 'w' }],
    ['Auth/UserGrantRole', { user: 'root', role: 'root' }],
    ['Auth/UserGrantRole', { user: 'u', role: 'r' }],
    ['Auth/RoleAdd', { name: 'root' }],
    ['Auth/UserGrantRole', { user: 'root', role: 'root' }],
    ['Auth/RoleAdd', { name: '' }],
    ['Auth/RoleAdd', { name: 'r' }],
    ['Auth/RoleAdd', { name: 'w' }],
    grant('r', 'READ', 'a', 'c'),
    grant('r', 'READ', 'c', 'e'),
    grant('r', 'WRITE', 'd'),
    grant('r', 'READWRITE', 'd'),
    grant('r', 'READ', ''),
    grant('r', 'READ', 'z', '\0'),
    grant('r', 'READ', 'z', 'a'),
    grant('w', 'WRITE', 'd', 'f'),
    ['Auth/RoleGet', { role: 'r' }],
    ['Auth/RoleGet', {}],
    ['Auth/UserGrantRole', { user: 'u', role: 'r' }],
    ['Auth/UserGrantRole', { user: 'u', role: 'r' }],
    ['Auth/UserGrantRole', { user: 'writer', role: 'w' }],
    ['Auth/UserGrantRole', { user: '', role: 'r' }],
    ['Auth/UserGet', { name: 'u' }],
    ['Auth/UserGet', {}],
    ['Auth/UserChangePassword', { name: 'none', password: 'x' }],
    ['Auth/UserChangePassword', { name: 'empty', password: '' }],
    ['Auth/RoleRevokePermission', { role: 'r', key: 'a' }],
    ['Auth/RoleRevokePermission', { role: 'none', key: 'a' }],
    ['Lease/LeaseGrant', { ID: 30, TTL: 1000 }],
    ['Lease/LeaseGrant', { ID: 31, TTL: 1000 }],
    put({ key: 'd', value: 'd', lease: 30 }),
    put({ key: 'x', value: 'x', lease: 31 }),
    ['Auth/AuthEnable', {}],
    ['Auth/AuthEnable', {}],
    ['Auth/Authenticate', { name: 'root', password: 'wrong' }],
    ['Auth/Authenticate', { name: 'none', password: 'wrong' }],
    ['Auth/Authenticate', { name: 'certificate', password: '' }],
    ['Auth/Authenticate', {}],
    range({ key: 'a' }),
    put({ key: 'a' }),
    ['Lease/LeaseLeases', {}],
    ['Cluster/MemberAdd', {}],
  ]);
  const tokens = (name: string, password: string) =>
    Promise.all(
      sides.map(async (side) => {
        const metadata = new Metadata();
        const { token } = (await ask(side, ['Auth/Authenticate', { name, password }])) as { token: string };
        metadata.set('token', token);
        return metadata;
      }),
    );
  const nonsense = new Metadata();
  nonsense.set('token', 'nonsense.1');
  await same(t, [range({ key: 'a' }), ['Auth/UserList', {}]], [nonsense, nonsense]);
  const calls: Call[] = [
    range({ key: 'a' }),
    range({ key: 'a', range_end: 'e' }),
    range({ key: 'a', range_end: 'f' }),
    range({ key: 'b', range_end: 'a' }),
    range({ key: 'zz', range_end: '\0' }),
    range(everything),
    put({ key: 'd', value: '1' }),
    put({ key: 'd', value: '1', prev_kv: true }),
    put({ key: 'd', ignore_value: true }),
    put({ key: 'd', lease: 30 }),
    put({ key: 'd', lease: 31 }),
    put({ key: 'e', value: '1' }),
    remove({ key: 'd', prev_kv: true }),
    remove({ key: 'd' }),
    remove({ key: 'd', range_end: 'e' }),
    txn({ compare: [{ key: 'd' }], success: [{ request_put: { key: 'd' } }] }),
    txn({ compare: [{ key: 'x' }], success: [{ request_put: { key: 'd' } }] }),
    txn({ success: [{ request_put: { key: 'd' } }], failure: [{ request_put: { key: 'x' } }] }),
    txn({ success: [{ request_range: { key: 'x' } }] }),
    txn({ success: [{ request_delete_range: { key: 'd' } }] }),
    ['Lease/LeaseTimeToLive', { ID: 31 }],
    ['Lease/LeaseRevoke', { ID: 31 }],
    ['Lease/LeaseRevoke', { ID: 77 }],
    ['Auth/UserGet', { name: 'writer' }],
    ['Auth/UserGet', { name: 'root' }],
    ['Auth/RoleGet', { role: 'w' }],
    ['Auth/UserChangePassword', { name: 'u', password: 'x' }],
    ['Maintenance/Alarm', {}],
    ['Cluster/MemberAdd', { peerURLs: ['http://127.0.0.1:1'] }],
    ['KV/Compact', { revision: 5 }],
  ];
  for (const [name, password] of [
    ['u', 'u'],
    ['writer', 'w'],
    ['empty', ''],
  ] as const) {
    await same(t, calls, await tokens(name, password));
  }
  const root = await tokens('root', 'r');
  await same(
    t,
    [
      ['Lease/LeaseRevoke', { ID: 30 }],
      ['Lease/LeaseRevoke', { ID: 31 }],
      range(everything),
      ['Auth/UserDelete', { name: 'root' }],
      ['Auth/UserDelete', { name: 'empty' }],
      ['Auth/UserList', {}],
      ['Auth/AuthEnable', {}],
      ['Auth/AuthDisable', {}],
    ],
    root,
  );
  await same(t, [
    ['Auth/AuthDisable', {}],
    ['Auth/UserList', {}],
  ]);
});

t.test('alarms and members', (t) =>
  same(t, [
    ['Maintenance/Alarm', { action: 'ACTIVATE', memberID: 5, alarm: 'NOSPACE' }],
    ['Maintenance/Alarm', {}],
    put({ key: 'a' }),
    remove({ key: 'a' }),
    txn({ success: [{ request_put: { key: 'a' } }] }),
    txn({ success: [{ request_delete_range: { key: 'a' } }] }),
    ['Lease/LeaseGrant', { ID: 40, TTL: 100 }],
    ['Maintenance/Alarm', { action: 'DEACTIVATE', memberID: 6, alarm: 'NOSPACE' }],
    ['Maintenance/Alarm', { action: 'DEACTIVATE', memberID: 5, alarm: 'CORRUPT' }],
    ['Maintenance/Alarm', { action: 'DEACTIVATE', memberID: 5, alarm: 'NOSPACE' }],
    ['Maintenance/Alarm', {}],
    ['Maintenance/MoveLeader', {}],
    ['Maintenance/MoveLeader', { targetID: 5 }],
    ['Cluster/MemberAdd', {}],
    ['Cluster/MemberRemove', {}],
    ['Cluster/MemberUpdate', {}],
    ['Cluster/MemberPromote', {}],
    ['Cluster/MemberPromote', { ID: 7 }],
  ]),
);

t.test('what is no service of etcd’s own', async (t) => {
  const nothing = Buffer.alloc(0);
  const calls: [path: string, request: Buffer][] = [
    ['/grpc.health.v1.Health/Check', nothing],
    ['/grpc.health.v1.Health/Check', Buffer.from('\x0a\x05other')],
    ['/etcdserverpb.KV/Nothing', nothing],
    ['/etcdserverpb.Nothing/Range', nothing],
  ];
  for (const [path, request] of calls) {
    const [ours, theirs] = await Promise.all(
      sides.map(
        (side) =>
          new Promise((resolve) => {
            side.makeUnaryRequest(path, asIs, asIs, request, (error: ServiceError | null, answer?: Buffer) =>
              resolve(answer ?? [error?.code, error?.details]),
            );
          }),
      ),
    );
    t.strictSame(ours, theirs, `${path} ${request}`);
  }
});

t.test('a member that is alone, asked by who wants a leader', async (t) => {
  const [own, other] = [await freePlaces(2), await freePlaces(2)];
  const clusters = await Promise.all([startBalsaCluster(directory, own), startDebianCluster(other)]);
  const requireLeader = new Metadata();
  requireLeader.set('hasleader', 'true');
  const { path, encode } = methodOf('Watch/Watch');
  const outcomes = clusters.map(async ([first, second], index) => {
    const client = connect([own, other][index]![0]!.endpoint);
    // Both are there: somebody leads, sooner or later.
    while ('code' in ((await ask(client, put({ key: 'a' }), requireLeader)) as object));
    const stream = client.makeBidiStreamRequest(path, asIs, asIs, requireLeader);
    stream.write(encode({ create_request: { key: 'a' } }));
    await once(stream, 'data');
    const over = new Promise((resolve) => {
      stream.on('error', ({ code, details }: ServiceError) => resolve({ code, details }));
    });
    await second!.stop();
    const answers = [
      await over,
      await ask(client, range({ key: 'a', serializable: true }), requireLeader),
      await ask(client, range({ key: 'a', serializable: true })),
    ];
    client.close();
    await first!.stop();
    return answers;
  });
  const [ours, theirs] = await Promise.all(outcomes);
  t.strictSame(ours, theirs);
  t.match(ours, [{ details: 'etcdserver: no leader' }, { details: 'etcdserver: no leader' }, { count: '1' }]);
});
