import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually, type Teardown } from '../harness/test-node.ts';
import { type Hosts, type NodeHost, registriesFile } from './hosts/hosts.ts';
import type { Part } from './parts.ts';

const startTimeoutMs = 600_000;

/** Starts the part's nodes, and returns the administrator's kubeconfig. The nodes' logs go to `out` at the end. */
export async function startCluster(
  scope: Teardown,
  hosts: Hosts,
  part: Part,
  mirror: string,
  out: string,
): Promise<string> {
  const { roles = ['server', 'agent'], nodeFlags = [], serverFlags = [] } = part;
  const registries = JSON.stringify({ mirrors: { '*': { endpoint: [mirror] } } });
  let first: NodeHost | undefined;
  for (const [i, role] of roles.entries()) {
    const name = `node-${i + 1}`;
    const flags = [`--private-registry=${registriesFile}`, ...nodeFlags];
    if (role === 'server') flags.push('--role=server,agent', ...serverFlags);
    if (first)
      flags.push(
        `--join=${first.address}`,
        `--token=${await first.sh(`balsactl token create --role=${role} 2>/dev/null`)}`,
      );
    const host = await hosts.start(name, flags, registries);
    scope.teardown(async () => writeFileSync(join(out, `${name}.log`), await host.log().catch(String)));
    await eventually(
      `${name} is Ready`,
      async () => assert.match(await host.log(), /is Ready after/) ?? true,
      startTimeoutMs,
      1000,
    );
    console.log(`${name} is Ready at ${host.address}`);
    first ??= host;
  }
  return (await first.sh('cat /var/lib/balsa/admin.kubeconfig')).replace(
    /server: .*/,
    `server: https://${first.address}:6443`,
  );
}
