import t from 'tap';
import { textOfLoss } from './report.ts';
import { scheduleLosses } from './snapshots.ts';

t.test('a new schedule names the snapshots that it deletes or leaves behind', async (t) => {
  const schedule = { everySeconds: 60n, keep: 3, directory: '/disk' };
  const snapshots = [1n, 2n, 3n].map((time) => ({ path: `s${time}`, size: 1n, takenUnixSeconds: time }));
  const said = (change: object) =>
    scheduleLosses({ schedule, snapshots, failure: '' }, { ...schedule, ...change })
      .map(textOfLoss)
      .join();
  t.equal(said({ everySeconds: 120n }), '');
  t.match(said({ keep: 2 }), /: s2, s1$/);
  t.match(said({ directory: '' }), /no longer go to \/disk/);
});
