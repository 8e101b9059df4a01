import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { nodes } from '../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { freeSpaceAt } from '../../../host/free-space.ts';
import { createLogger } from '../../../lib/logger.ts';
import { eventually } from '../../../lib/testing/eventually.ts';
import { ManualClock } from '../../../lib/testing/manual-clock.ts';
import { localPathObject } from '../../directories/rules/volume.ts';
import { CopyFiles } from '../../replication/node/copy-files.ts';
import { trashCopy } from '../../replication/node/trash-copy.ts';
import { trashAnnotation } from '../rules/trash.ts';
import { allEntries, eraseEntry, filesIn, hoursOf, keptWhileCopied, readFiles } from './entries.ts';
import { putInTrash } from './put.ts';
import { Trash } from './trash.ts';

function setUp(t: Test) {
  const dataDir = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'balsa-trash-'));
  const stopping = new AbortController();
  t.teardown(() => {
    stopping.abort();
    rmSync(dataDir, { recursive: true });
  });
  const client = new FakeClient();
  client.seed(nodes, { metadata: { name: 'n' }, spec: {} });
  const [clock, parent, { signal }] = [new ManualClock(), join(dataDir, 'local-path'), stopping];
  const host = { client, nodeName: 'n', dataDir, logger: createLogger('test', 'silent'), signal };
  const orderFor = (name: string) => {
    const place = { volume: `pvc-${name}`, node: 'n', path: join(parent, `pvc-${name}_default_${name}`) };
    return { place, volume: localPathObject(place, { claimRef: { namespace: 'default', name } }) };
  };
  const entries = async () => (await allEntries(dataDir, signal)).found;
  return {
    ...{ host, clock, parent, entries, orderFor },
    newTrash: () => new Trash({ ...host, clock, fileSystems: async () => ({ node: dataDir }) }),
    claims: async () => (await entries()).map(({ claim }) => claim).sort(),
    async put(name: string, text = name) {
      const order = orderFor(name);
      order.volume.metadata.uid = name;
      mkdirSync(order.place.path, { recursive: true });
      writeFileSync(join(order.place.path, 'rows'), text);
      await putInTrash(host, order, order.place.path);
    },
  };
}

t.test('an entry expires after a week of running time, across restarts, and not by the date', async (t) => {
  const { clock, parent, put, claims, newTrash } = setUp(t);
  let trash = newTrash();
  async function runHour(): Promise<void> {
    const before = await hoursOf(parent);
    await clock.advance(3_600_000);
    await trash.check();
    await eventually('the hour is counted', async () => (await hoursOf(parent)) > before, 5000, 5);
  }
  await put('old');
  writeFileSync(join(parent, '.balsa-trash/hours'), '167\n');
  await put('young');

  await clock.advance(365 * 24 * 3_600_000);
  trash = newTrash();
  await runHour();
  t.strictSame(await claims(), ['old', 'young']);

  trash = newTrash();
  await runHour();
  await eventually('the old entry has gone', async () => (await claims()).join() === 'young');
});

t.test('entries give way oldest first, and only while the shortage lasts', async (t) => {
  const { host, put, claims, newTrash } = setUp(t);
  for (const name of ['c', 'a', 'b']) await put(name, 'x'.repeat(40_960));
  const [trash, { disk }] = [newTrash(), await freeSpaceAt(host.dataDir)];
  t.ok((await trash.sizeOn(disk)).bytes >= 3 * 40_960);
  t.equal(await trash.giveWay('another disk', async () => true), false);

  t.equal(await trash.giveWay(disk, async () => (await claims()).length > 2), true);
  t.strictSame(await claims(), ['a', 'b']);

  t.equal(await trash.isGivingWay(host.dataDir, async () => true), true);
  await eventually('evictions may begin', async () => !(await trash.isGivingWay(host.dataDir, async () => true)));
  t.strictSame(await claims(), []);
});

t.test('the entry that a restore is copying does not give way, and is no free space', async (t) => {
  const { host, put, entries, claims, newTrash } = setUp(t);
  for (const name of ['wanted', 'other']) await put(name);
  const [trash, { disk }] = [newTrash(), await freeSpaceAt(host.dataDir)];
  const wanted = (await entries()).find(({ claim }) => claim === 'wanted');

  const makeRoom = async () => [await trash.giveWay(disk, async () => true), (await trash.sizeOn(disk)).bytes];
  t.strictSame(await keptWhileCopied(wanted.directory, () => readFiles(wanted, host.signal, makeRoom)), [false, 0]);
  t.strictSame(await claims(), ['wanted']);
});

t.test('files that a repeated order deletes do not replace those of the first', async (t) => {
  const { put, entries } = setUp(t);
  await put('db', 'first');
  await put('db', 'second');
  const texts = (await entries()).map((entry) => readFileSync(join(filesIn(entry.directory, entry), 'rows'), 'utf8'));
  t.strictSame(texts.sort(), ['first', 'second']);
});

t.test('the Node says whether its trash has entries', async (t) => {
  const { host, put, entries, newTrash } = setUp(t);
  const node = () => host.client.get(nodes, { name: 'n' });
  const reported = async () => (await node()).metadata.annotations?.[trashAnnotation];
  await put('db');
  const [entry] = await entries();
  t.equal(await reported(), entry.id);

  await eraseEntry(entry.directory);
  newTrash().report(await node());
  await eventually('the annotation has gone', async () => (await reported()) === undefined);
});

t.test(
  'a copy of a replicated volume becomes an ordinary image, which no later order for the copy reaches',
  async (t) => {
    const { host, parent, entries, orderFor } = setUp(t);
    const order = { ...orderFor('db'), copy: { id: '0123abcd', role: 'Standby' } } as const;
    const copy = new CopyFiles({ id: order.copy.id, path: order.place.path });
    mkdirSync(copy.directory, { recursive: true });
    writeFileSync(copy.dataFile, 'blocks');
    await copy.link();

    for (let attempt = 0; attempt < 2; attempt++) {
      await trashCopy(host, order, copy);
      await copy.remove();
    }
    const [entry, ...others] = await entries();
    t.match(entry, { claim: 'db', copy: 'Standby', isFileBacked: true });
    t.strictSame(others, []);
    t.equal(readFileSync(join(parent, `.balsa-images/pvc-db.${entry.id}/image`), 'utf8'), 'blocks');

    await eraseEntry(entry.directory);
    t.strictSame(readdirSync(join(parent, '.balsa-images')), []);
  },
);
