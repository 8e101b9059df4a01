import { readdirSync } from 'node:fs';
import t from 'tap';
import { despiteTornCniCache } from './cni-cache.ts';

t.test("only the sandbox's own torn results are removed", async (t) => {
  const directory = t.testdir({ 'balsa-a-eth0': '{}', 'cni-loopback-a-lo': '', 'balsa-b-eth0': '' });
  let attempts = 0;
  const fail = () => Promise.reject(new Error(`attempt ${++attempts}`));
  await t.rejects(despiteTornCniCache('a', fail, [directory]), /attempt 2/);
  t.same(readdirSync(directory), ['balsa-a-eth0', 'balsa-b-eth0']);
  await t.rejects(despiteTornCniCache('a', fail, [directory]), /attempt 3/);
});
