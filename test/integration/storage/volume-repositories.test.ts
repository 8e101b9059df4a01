// The leader prunes, checks and test-restores the repositories of agents' volumes, with the real restic.
import { chmodSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { FakeClient } from '../../../daemon/client/testing/fake-client.ts';
import { DiskReserve } from '../../../daemon/host/disk-reserve.ts';
import { systemClock as clock } from '../../../daemon/lib/clock.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { resticActions } from '../../../daemon/volumes/backups/leader/repository-actions.ts';
import { backUpDirectory } from '../../../daemon/volumes/backups/restic/back-up.ts';
import { listBackups } from '../../../daemon/volumes/backups/restic/backups.ts';
import { runRestic } from '../../../daemon/volumes/backups/restic/run-restic.ts';
import { addEntry, repositoryIn } from '../../../daemon/volumes/backups/restic/volume-repositories.ts';
import { createRepository } from '../../harness/restic-repository.ts';

t.setTimeout(300_000);
const dataDir = temporaryDirectory(t);
const path = join(dataDir, 'files');
mkdirSync(path);
const main = { location: join(dataDir, 'main'), password: 'password', env: {} };
const [a, b] = ['volume-a', 'volume-b'].map((folder) => repositoryIn(main, folder));
for (const { location } of [main, a, b]) createRepository(location, main.password);
const origin = { cluster: 'ours', incarnation: '1' };
const client = new FakeClient();
const actions = resticActions({
  ...{ repository: main, dataDir, client, clock, logger: createLogger('test', 'silent') },
  origin: async () => origin,
  serverNames: async () => ['server'],
  spaceInDataDir: (signal) =>
    DiskReserve.at(dataDir, { fileSystems: { node: dataDir }, thresholds: [], files: 'temporary', signal }),
});
const { signal } = new AbortController();

let sequence = 0;
async function backUp(claim: string, operation: string, { hasEntry = true } = {}) {
  writeFileSync(join(path, 'file'), operation);
  const facts = { kind: 'volume', ...origin, namespace: 'ns', claim, claimUid: claim, operation, usedBytes: '9' };
  const repository = repositoryIn(main, `volume-${claim}`);
  await backUpDirectory(repository, { path, facts, flags: [], onProgress() {} }, {});
  const [{ id }] = await listBackups(repository);
  const stored = { storedIn: `volume-${claim}`, storedAs: id, storedPath: path, sequence: String(++sequence) };
  if (hasEntry) await addEntry(main, { ...facts, ...stored }, new Date(), {});
}
const operationsIn = async (repository) => (await listBackups(repository)).map(({ operation }) => operation).sort();

await backUp('a', 'a1', { hasEntry: false });
for (const operation of ['a1', 'a2', 'b1', 'b2']) await backUp(operation[0], operation);

await t.test('the claims take turns at the restore test', async (t) => {
  await actions.check('1/1', signal);
  t.match(await actions.testRestore(3, signal), { restored: { claim: 'ns/b' } });
});

await t.test("a volume's damaged repository fails the check and the restore test, and is not pruned", async (t) => {
  for (const entry of readdirSync(join(b.location, 'data'), { recursive: true }).filter((name) => name.length > 64)) {
    chmodSync(join(b.location, 'data', entry), 0o600);
    writeFileSync(join(b.location, 'data', entry), 'damage', { flag: 'r+' });
  }
  await t.rejects(actions.check('1/1', signal), { folders: ['volume-b'] });
  await t.rejects(actions.testRestore(1, signal), /backup \w{8} of ns.b: restic/);
  await actions.prune({ last: 1 }, signal, ['volume-b']);
  t.same(await Promise.all([main, a, b].map(operationsIn)), [['a2', 'b1', 'b2'], ['a2'], ['b1', 'b2']]);
});

await t.test('an entry whose files are gone fails the check', async (t) => {
  await runRestic(a, ['forget', (await listBackups(a))[0].id]);
  await t.rejects(actions.check('1/1', signal), /in volume-a: the files of some backups are gone/);
});

await t.test('the password counts as known if release 0.3.0 has used the repository beside an agent', async (t) => {
  client.seed(nodes, { metadata: { name: 'server' } }, { metadata: { name: 'agent' } });
  t.equal(await actions.isKnownToAgents(signal), false);
  const facts = { kind: 'volume', node: 'server', operation: 'old' };
  await backUpDirectory(main, { path, facts, flags: [], onProgress() {} }, {});
  t.equal(await actions.isKnownToAgents(signal), true);
  await client.delete(nodes, { name: 'agent' });
  t.equal(await actions.isKnownToAgents(signal), false);
});
