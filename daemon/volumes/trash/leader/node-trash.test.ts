import t from 'tap';
import { signClaimRecord } from '../rules/claim-record.ts';
import { nodeTrash } from './node-trash.ts';

const record = { volume: 'pvc-1', nodes: ['a'], namespace: 'shop', namespaceUid: 'n', claim: 'db', claimUid: '1' };
const entry = {
  ...{ id: 't0000001', cause: 'Deleted', time: '2027-01-01T00:00:00Z', path: '/v/pvc-1_shop_db' },
  ...{ volume: 'pvc-1', namespace: 'shop', claim: 'db', claimRecord: signClaimRecord('secret', record) },
};

async function listed(node: string, ...entries: unknown[]) {
  const poll = async () => ({ state: 'Done', result: { entries, hasMore: false, unreadable: [] } });
  return (await nodeTrash({ poll } as never, () => 'secret').list(node, '', new AbortController().signal)).entries;
}

t.test("a server believes an entry's owner only by a record that it signed for that volume on that node", async (t) => {
  t.strictSame((await listed('a', entry))[0].record, record);

  const forgeries = {
    'another node': ['b', entry],
    'another volume': ['a', { ...entry, volume: 'pvc-2' }],
    'another claim': ['a', { ...entry, claim: 'passwords' }],
    'another namespace': ['a', { ...entry, namespace: 'bank' }],
    'a changed record': ['b', { ...entry, claimRecord: entry.claimRecord.replace('["a"]', '["b"]') }],
    'another key': ['a', { ...entry, claimRecord: signClaimRecord('guess', record) }],
    'a record of its own beside none': ['a', { ...entry, claimRecord: undefined, record }],
  } as const;
  for (const [name, [node, forged]] of Object.entries(forgeries))
    t.strictSame(
      (await listed(node, forged)).map((one) => one.record),
      [undefined],
      name,
    );
});

t.test('a malformed entry hides no other', async (t) => {
  const changes = [
    { id: '../x' },
    { time: 'soon' },
    { usedBytes: -1 },
    { restore: null },
    { accessModes: 7 },
    { claim: {} },
  ];
  const entries = await listed('a', null, 7, ...changes.map((change) => ({ ...entry, ...change })), entry);
  t.strictSame(
    entries.map(({ id }) => id),
    [entry.id],
  );
});
