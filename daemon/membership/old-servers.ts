// Keeps a server from starting among servers whose release is too old for it. Raft would refuse them too, but only after
// this release has opened the data, and an external etcd refuses nobody.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/config.ts';
import { lastVersionIn } from '../data-directory/data-format.ts';
import { hostOf } from '../lib/host-port.ts';
import { version } from '../lib/version.ts';
import { skewProblem } from '../lib/version-skew.ts';

type OwnConfig = Pick<Config, 'dataDir' | 'nodeIp' | 'apiPort' | 'controlPort'>;

const timeoutMs = 3000;

/** Returns the version of each other server that answers. Every release lists the servers in `admin.kubeconfig`. */
async function otherVersions(config: OwnConfig, kubeconfig: string): Promise<{ host: string; theirs: string }[]> {
  const { readKubeconfig } = await import('../client/kubeconfig.ts');
  const { ControlService, StatusRequest } = await import('../../proto/generated/balsa/control/v1/control.ts');
  const { callNode } = await import('../rpc/call-node.ts');
  const { servers = [], ca, cert = '', key = '' } = readKubeconfig(kubeconfig);

  const ask = async (server: string, port: number) => {
    const access = { tls: { ca, cert, key }, config: { apiPort: port, controlPort: port } };
    const request = StatusRequest.create({ withoutWorkloads: true });
    const reply = await callNode(access, { peerUrls: [server] }, ControlService.status, request, { timeoutMs });
    return { host: hostOf(server), theirs: reply.version };
  };
  // The oldest releases answer only at the control port, which a firewall may close among later ones.
  const others = servers.filter((server) => hostOf(server) !== config.nodeIp);
  const answers = await Promise.allSettled(
    others.map((server) => Promise.any([ask(server, config.apiPort), ask(server, config.controlPort)])),
  );
  return answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []));
}

/**
 * Throws at this release's first start if another server says that it runs one which does not fit. Servers that do not
 * answer are no obstacle, so a stopped cluster starts from the data of any release. Call it before anything is written.
 */
export async function refuseOldServers(config: OwnConfig): Promise<void> {
  const kubeconfig = join(config.dataDir, 'admin.kubeconfig');
  const last = lastVersionIn(config.dataDir);
  if (last === version || !existsSync(kubeconfig)) return;

  // A damaged kubeconfig is written anew by the start.
  for (const { host, theirs } of await otherVersions(config, kubeconfig).catch(() => [])) {
    const problem = skewProblem('server', theirs, version);
    if (problem !== undefined)
      throw new Error(
        `the server ${host} does not fit: ${problem}. Nothing has been changed here: install ${last ?? 'the earlier release'} again, and take all servers through each minor version in turn`,
      );
  }
}
