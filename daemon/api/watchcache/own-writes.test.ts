import t from 'tap';
import { configmaps } from '../../apimachinery/types/resources.ts';
import { bytesOf } from '../codec/byte-text.ts';
import { encodeForStore } from '../registry/stored-object.ts';
import { defineResource } from '../resources/define-resource.ts';
import { OwnWrites } from './own-writes.ts';

const row = defineResource(configmaps);
const key = 'n/one';
const object = (data: string) => ({ metadata: { name: 'one', namespace: 'n' }, data: { data } });
const reported = (value: Buffer, modRevision: number) => ({
  key: Buffer.from(`/registry/configmaps/${key}`),
  value: Buffer.from(value),
  createRevision: 1,
  modRevision,
  version: 1,
  lease: 0n,
});

function begin(writes: OwnWrites, data: string) {
  const sent = object(data);
  return { sent, write: writes.begin(row, key, encodeForStore(row, sent), sent) };
}

t.test('what the store reports of a write is what the writer has, whoever is told first', async (t) => {
  for (const first of ['caches', 'writer']) {
    const writes = new OwnWrites();
    const { sent, write } = begin(writes, 'a');
    if (first === 'writer') write.at(7);
    const seen = writes.reported(row, key, reported(write.value, 7));
    t.equal(seen, write.at(7), first);
    t.equal(seen?.object, sent);
    t.match(JSON.parse(seen?.json.toString() ?? ''), { metadata: { resourceVersion: '7' }, data: { data: 'a' } });
    t.equal(writes.reported(row, key, reported(write.value, 8)), undefined, 'it is told once');
  }
});

t.test('what others write, and what was refused, is not taken for it', async (t) => {
  const writes = new OwnWrites();
  const { write } = begin(writes, 'a');
  t.equal(writes.reported(row, key, reported(bytesOf(encodeForStore(row, object('b'))), 6)), undefined);
  t.equal(writes.reported(row, key, reported(write.value, 7)), write.at(7));

  const refused = begin(writes, 'c').write;
  const next = begin(writes, 'd').write;
  writes.withdraw(refused);
  t.equal(writes.reported(row, key, reported(next.value, 9)), next.at(9));
  const last = begin(writes, 'e').write;
  writes.withdraw(last);
  t.equal(writes.reported(row, key, reported(last.value, 10)), undefined);
});
