import t from 'tap';
import { parseLabel } from './label.ts';

const withKey = (path: unknown) => parseLabel(JSON.stringify({ keys: [{ path, text: '' }] }));

t.test("a snapshot's keys cannot be written outside the PKI directory", async (t) => {
  for (const path of ['ca.key', 'store/ca.crt', 'service-account.pub', 'old/ca..2.crt'])
    t.equal(withKey(path)?.keys[0]?.path, path);
  for (const path of ['../../../etc/cron.d/x', '../ca.key', 'store/../../ca.key', '/etc/ca.key', '..', '', ['..']])
    t.throws(() => withKey(path), /is not below the PKI directory/, `${path}`);
});
