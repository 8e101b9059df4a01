import { join } from 'node:path';
import t from 'tap';
import { retiredKeyHints } from './retired-keys.ts';

const keys = (text: string) => ({ pki: { 'ca.key': text, 'secrets-keys.json': text } });

t.test('other keys are no proof of a rotation, as a new installation has other keys too', async (t) => {
  const root = t.testdir({ draft: keys('old'), same: keys('old'), installed: keys('new'), empty: {} });
  const hints = (dataDir: string) => retiredKeyHints(join(root, 'draft'), join(root, dataDir));
  t.same(hints('same'), []);
  t.match(hints('empty'), [/^if the CAs or the key of Secrets were rotated/]);
  t.match(hints('installed'), [
    /balsactl kubeconfig again\. Only if you rotated .*balsad rejoin.*ca rotate$/,
    /Only if you rotated .*secrets-encrypt rotate$/,
  ]);
});
