import t from 'tap';
import { loadConfig } from './config.ts';
import { nodePortRanges } from './node-port-ranges.ts';

const rangesOf = (nodeportAddresses: string) =>
  nodePortRanges(loadConfig({ nodeportAddresses }, {}).nodeportAddresses, ['10.0.0.2']);

t.test("--nodeport-addresses takes kube-proxy's words beside CIDRs", async (t) => {
  t.strictSame(rangesOf('primary,localhost,fd00::/8'), ['10.0.0.2/32', '127.0.0.0/8', '::1/128', 'fd00::/8']);
  t.strictSame(rangesOf('primary,all'), []);
});
