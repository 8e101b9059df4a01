import t from 'tap';
import { isOlder } from './is-older.ts';

t.test('versions are compared by their numbers', async (t) => {
  for (const version of ['1.9.30', 'v1.10.1+k3s1', '1.10', '0.99.0', '']) t.ok(isOlder(version, '1.10.2'), version);
  for (const version of ['1.10.2', 'v1.10.2-rc.1', '1.10.2~ds1', '1.10.2.1', '2'])
    t.notOk(isOlder(version, '1.10.2'), version);
});
