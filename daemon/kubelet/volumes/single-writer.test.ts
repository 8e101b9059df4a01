import { join } from 'node:path';
import t from 'tap';
import { SingleWriters } from './single-writer.ts';

t.test('a ReadWriteOncePod volume has one pod, also after a restart of the kubelet', async (t) => {
  const root = t.testdir({ pods: { earlier: { used: {} } } });
  const writers = new SingleWriters({ root });
  const acquire = (volume, uid) => writers.acquire(volume, uid, false, (one) => join(root, 'pods', one, volume));
  await t.rejects(acquire('used', 'a'), /already in use by another pod/);
  await t.resolves(acquire('used', 'earlier'));
  const outcomes = (await Promise.allSettled(['a', 'b'].map((uid) => acquire('free', uid)))).map(
    ({ status }) => status,
  );
  t.same(outcomes.toSorted(), ['fulfilled', 'rejected']);
  writers.release('ab'[outcomes.indexOf('fulfilled')]);
  await t.resolves(acquire('free', 'c'));
});
