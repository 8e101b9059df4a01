import t from 'tap';
import { freePrefix } from './network.ts';

t.test("the nodes' network overlaps no route of the host", async (t) => {
  t.equal(freePrefix(['default', '0.0.0.0/1', '128.0.0.0/1', '127.0.0.0/8']), '172.30.200');
  t.equal(freePrefix(['172.30.200.0/24', '172.30.201.77', '172.30.202.128/25']), '172.30.203');
  t.equal(freePrefix(['172.16.0.0/12']), '10.231.200');
  t.throws(() => freePrefix(['172.16.0.0/12', '10.0.0.0/8', '192.168.0.0/16']), /routes to all private networks/);
});
