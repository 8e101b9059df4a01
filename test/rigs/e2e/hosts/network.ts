import { type Namespace, Switch } from '../../../harness/namespace.ts';
import type { Teardown } from '../../../harness/test-node.ts';
import { networkPrefix } from './hosts.ts';

/** The client calls load balancers from here: the suite takes any source in the nodes' /16 for a masqueraded one. */
const distantAddress = '10.80.0.2';

/** A switch, whose hosts also have an IPv6 address. */
export function createNetwork(scope: Teardown): { wires: Switch; plug(name: string): Promise<Namespace> } {
  const wires = new Switch(`balsa-sw-e2e-${process.pid}`, networkPrefix);
  scope.teardown(async () => wires.destroy());
  return {
    wires,
    async plug(name) {
      const host = wires.plug(`balsa-${name}-${process.pid}`);
      scope.teardown(async () => host.destroy());
      await host.exec(['ip', 'address', 'add', `fd79::${host.address.split('.')[3]}/64`, 'dev', 'eth0', 'nodad']);
      const ip = (words: string) => host.exec(['ip', ...words.split(' ')]);
      if (name !== 'client') await ip(`route add ${distantAddress} dev eth0`);
      else {
        await ip(`address add ${distantAddress} dev eth0`);
        await ip(`route add ${networkPrefix}.192/26 dev eth0 src ${distantAddress}`);
      }
      return host;
    },
  };
}
