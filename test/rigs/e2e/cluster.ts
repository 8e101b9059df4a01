import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually, type Teardown } from '../../harness/test-node.ts';
import type { Hosts, NodeHost } from './hosts/hosts.ts';
import { type Part, rolesOf } from './parts.ts';

const startTimeoutMs = 600_000;
const registriesFile = '/etc/registries.yaml';
/** The tests of RuntimeClasses expect this handler. */
const testHandler = '[plugins.cri.containerd.runtimes.test-handler]\nruntime_type = "io.containerd.runc.v2"';

/** Starts the part's nodes, and returns the administrator's kubeconfig. The nodes' logs go to `out` at the end. */
export async function startNodesOfPart(
  scope: Teardown,
  hosts: Hosts,
  part: Part,
  mirror: string,
  out: string,
): Promise<string> {
  const { nodeFlags = [], serverFlags = [] } = part;
  const files = {
    [registriesFile]: JSON.stringify({ mirrors: { '*': { endpoint: [mirror] } } }),
    '/var/lib/balsa/containerd/config.toml.d/e2e.toml': testHandler,
  };
  let first: NodeHost | undefined;
  for (const [i, role] of rolesOf(part).entries()) {
    const name = `node-${i + 1}`;
    const flags = role === 'server' ? [] : [`--private-registry=${registriesFile}`, ...nodeFlags];
    if (role !== 'agent') flags.push(`--role=${role}`, ...serverFlags);
    if (first)
      flags.push(
        `--join=${first.address}`,
        `--token=${await first.sh(`balsactl token create --role=${role.split(',')[0]} 2>/dev/null`)}`,
      );
    const host = await hosts.start(name, flags, files);
    scope.teardown(async () => writeFileSync(join(out, `${name}.log`), await host.log().catch(String)));
    await eventually(
      `${name} is Ready`,
      async () => assert.match(await host.log(), /is Ready after|is serving/) ?? true,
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
