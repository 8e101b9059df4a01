import { join } from 'node:path';
import t from 'tap';
import { hostDns } from './dns.ts';

t.test("the node's resolv.conf may be missing, but not unreadable", async (t) => {
  const directory = t.testdir({ stub: 'nameserver 127.0.0.53\n', unreadable: {} });
  const [missing, stub, unreadable] = [
    join(directory, 'missing'),
    join(directory, 'stub'),
    join(directory, 'unreadable'),
  ];
  t.same((await hostDns(missing, missing)).servers, []);
  t.same((await hostDns(stub, missing)).servers, ['127.0.0.53']);
  await t.rejects(hostDns(unreadable, missing), /cannot read the node's .*unreadable: EISDIR/);
  await t.rejects(hostDns(stub, unreadable), /cannot read the node's/);
});
