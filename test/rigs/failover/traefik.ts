// The real Traefik with its defaults. It reads EndpointSlices, and knows nothing else about a lost node.
import { join } from 'node:path';
import { type ServerProcess, startServer } from '../../bench/common/processes.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import type { TestNode } from '../../harness/test-node.ts';

/** Starts Traefik in the network of a node that has the API. */
export function startTraefik(node: TestNode, port: number): Promise<ServerProcess> {
  const command = [
    ...['env', '-i', `KUBECONFIG=${node.kubeconfig}`, join(fetched.traefik(), 'bin/traefik')],
    '--global.checkNewVersion=false',
    '--global.sendAnonymousUsage=false',
    `--entryPoints.web.address=:${port}`,
    '--providers.kubernetesIngress',
  ];
  return startServer(...node.namespace.enter(command), node.directory, `traefik-${port}`);
}
