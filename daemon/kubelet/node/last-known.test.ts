import t from 'tap';
import { orLastKnown } from './last-known.ts';

t.test('a read that hangs is given up and not repeated, until the disk works again', async (t) => {
  const alive = setInterval(() => {}, 1000);
  t.teardown(() => clearInterval(alive));
  let [reads, isHung] = [0, false];
  const read = orLastKnown(
    async () => (++reads && isHung ? new Promise(() => {}) : reads),
    () => isHung,
  );
  t.equal(await read(), 1);
  isHung = true;
  t.strictSame([await read(), await read(), reads], [1, 1, 2]);
  isHung = false;
  t.equal(await read(), 3);
});
