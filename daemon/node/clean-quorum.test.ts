import { rmSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { markRemoved } from '../data-directory/left-cluster.ts';
import { configKey } from '../raft/replica-disk.ts';
import { openStore } from '../store/embedded/native.ts';
import { quorumWarning } from './clean-quorum.ts';

t.test('--clean warns a server that the others count on', async (t) => {
  const dataDir = t.testdir();
  const warningWith = async (...voters) => {
    const store = openStore(join(dataDir, 'store/db'));
    await store.writeMeta([{ key: configKey, value: Buffer.from(JSON.stringify({ voters })) }]);
    store.close();
    return quorumWarning(dataDir);
  };
  t.equal(await quorumWarning(dataDir), undefined, 'an agent');
  t.equal(await warningWith(1), undefined, 'the only server');
  t.match(await warningWith(1, 2), /the other has no quorum.*--cluster-reset.*balsad leave/);
  t.match(await warningWith(1, 2, 3), /one of 3 servers.*node remove/);
  rmSync(join(dataDir, 'store/db/state-000001/CURRENT'));
  t.match(await quorumWarning(dataDir), /cannot tell.*damaged/);
  markRemoved(dataDir);
  t.equal(await quorumWarning(dataDir), undefined, 'one that has left');
});
