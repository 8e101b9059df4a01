// Whichever one file of a store is damaged, the member has all its writes, its vote and its identity, or refuses and changes nothing.
import { cpSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import t from 'tap';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { until } from '../../../daemon/lib/testing/eventually.ts';
import { contentsOf, eachDamage } from '../../../daemon/lib/testing/file-damage.ts';
import { encodeCommand } from '../../../daemon/store/embedded/native.ts';
import { openMember } from '../../../daemon/store/embedded/open-member.ts';
import { PositionWriter, readPosition } from '../../../daemon/store/embedded/position-file.ts';
import { encodePut } from '../../../daemon/store/etcd-messages.ts';

t.setTimeout(600_000);
const logger = createLogger('test', 'silent');
const root = t.testdir();
const [intact, older, damaged] = ['intact', 'older', 'damaged'].map((name) => join(root, name));
let lastId = 1000;
const open = (dataDir, options = {}) =>
  openMember({ dataDir, logger, ...options }, () => ({ memberId: ++lastId, clusterId: 123456789n }));

async function write({ native }) {
  const index = native.logState().lastIndex + 1;
  const data = encodeCommand('put', encodePut({ key: Buffer.from(`key-${index}`), value: Buffer.from('value') }));
  const entries = [{ index, term: index, type: 0, data }];
  await native.appendLog(entries, { term: index, vote: 7n, commit: index });
  native.apply(entries, { raftTerm: index });
  await native.appendLog([], { term: index, vote: 7n, commit: index });
}

function closeWithState({ native, identity }) {
  const state = { identity, log: native.logState(), revision: native.state().revision, keys: native.stats().keys };
  native.close();
  return state;
}

function copyIntact(): void {
  rmSync(damaged, { recursive: true, force: true });
  cpSync(intact, damaged, { recursive: true });
}

// Writes in tables of a start, in tables of a flush, and in the write-ahead log.
const first = open(intact);
await write(first);
first.native.close();
cpSync(intact, older, { recursive: true });
const second = open(intact);
await write(second);
await second.native.flush();
await write(second);
const expected = closeWithState(second);
// These hold no data, and each start makes them again.
rmSync(join(intact, 'db/reserve'), { recursive: true });

const dataIn = (directory) => Object.entries(contentsOf(directory)).filter(([path]) => !path.endsWith('/LOG'));

t.test('each file and folder, with each damage', async (t) => {
  t.equal(expected.keys, 3);
  const refused = new Set();
  for (const { path, title } of eachDamage(intact, damaged, { older })) {
    const before = dataIn(damaged);
    try {
      t.strictSame(closeWithState(open(damaged)), expected, `${title}: heals`);
    } catch (error) {
      refused.add(basename(path).replace(/\d+/, 'N'));
      t.match(error.message, basename(path).replace(/^\d+\.log$/, '.log'), `${title}: is named`);
      t.match(error.message, /snapshot restore.*balsad rejoin/, `${title}: has a way out`);
      t.strictSame(dataIn(damaged), before, `${title}: nothing is deleted`);
    }
  }
  t.strictSame([...refused].sort(), ['CURRENT', 'MANIFEST-N', 'N.log', 'N.sst', 'active', 'db', 'state-N']);
});

t.test('a lost `active` is written again, unless there is a choice', async (t) => {
  copyIntact();
  rmSync(join(damaged, 'db/active'));
  t.strictSame(closeWithState(open(damaged)), expected);
  rmSync(join(damaged, 'db/active'));
  mkdirSync(join(damaged, 'db/state-000002'));
  t.throws(() => open(damaged), /`active` is missing/);
  t.equal(readdirSync(join(damaged, 'db')).filter((name) => name.startsWith('state-')).length, 2);
});

t.test("an earlier release's store has no copy of its identity, and gets no new one", async (t) => {
  copyIntact();
  rmSync(join(damaged, 'db/member-copy'));
  writeFileSync(join(damaged, 'member.json'), '');
  t.throws(() => open(damaged), /member\.json is damaged.*balsad rejoin/);
  rmSync(join(damaged, 'member.json'));
  t.throws(() => open(damaged), /member\.json is missing.*balsad rejoin/);
});

t.test('only a first start creates a store, also after an interrupted one', async (t) => {
  const dataDir = join(root, 'new');
  t.throws(() => open(dataDir, { mustExist: true }), /there is no store.*snapshot restore/);
  t.notOk(existsSync(dataDir));
  mkdirSync(join(dataDir, 'db/state-000001'), { recursive: true });
  writeFileSync(join(dataDir, 'db/state-000001/CURRENT'), '');
  t.equal(closeWithState(open(dataDir)).keys, 0);
});

t.test('a database is not taken for an interrupted first start, whatever else is lost', async (t) => {
  copyIntact();
  for (const path of ['member.json', 'db/member-copy', 'db/active', 'db/state-000001/synced'])
    rmSync(join(damaged, path));
  t.throws(() => open(damaged), /member\.json is missing/);
  cpSync(join(intact, 'member.json'), join(damaged, 'member.json'));
  t.strictSame(closeWithState(open(damaged)), expected);
});

t.test('an older `active` does not bring a replaced database back', async (t) => {
  copyIntact();
  cpSync(join(intact, 'db/state-000001'), join(damaged, 'db/state-000002'), { recursive: true });
  rmSync(join(damaged, 'db/state-000001'), { recursive: true });
  cpSync(join(older, 'db/state-000001'), join(damaged, 'db/state-000001'), { recursive: true });
  writeFileSync(join(damaged, 'db/state-000001/replaced'), '');
  t.strictSame(closeWithState(open(damaged)), expected);
});

t.test('an older copy of the whole store is refused, by the position beside it', async (t) => {
  const positionFile = join(root, 'position');
  const record = async (member, position) => {
    new PositionWriter(positionFile, member, logger).record(position);
    await until(() => isDeepStrictEqual(readPosition(positionFile, member), position));
  };
  const openCopy = () => closeWithState(open(damaged, { positionFile }));
  copyIntact();
  await record(expected.identity, { term: 3, commit: 3 });
  t.strictSame(openCopy(), expected);
  for (const later of [
    { term: 4, commit: 3 },
    { term: 3, commit: 4 },
  ]) {
    await record(expected.identity, later);
    t.throws(openCopy, /is an older copy.*balsad rejoin.*snapshot restore.*or remove /);
  }
  await record({ ...expected.identity, clusterId: 5n }, { term: 9, commit: 9 });
  t.strictSame(openCopy(), expected, 'a position from before a restore does not count');
});

t.test('a copy of a running store that has a later sync mark opens after its advice', async (t) => {
  const [running, copy] = [join(root, 'running'), join(root, 'copy')];
  const mark = 'db/state-000001/synced';
  const member = open(running);
  await write(member);
  cpSync(running, copy, { recursive: true });
  await write(member);
  member.native.close();
  cpSync(join(running, mark), join(copy, mark));

  t.throws(() => open(copy), /made while it ran, remove \S+db\/state-\*\/synced to go on/);
  rmSync(join(copy, mark));
  t.equal(closeWithState(open(copy)).keys, 1);
});
