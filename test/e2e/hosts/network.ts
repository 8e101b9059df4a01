import { type Namespace, Switch } from '../../harness/namespace.ts';
import type { Teardown } from '../../harness/test-node.ts';
import { networkPrefix } from './hosts.ts';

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
      return host;
    },
  };
}
