// The stolen agent asks for other nodes' addresses, also on ways on which it has the source address of a server,
// or that of the load balancer, as the honest agent has.
import { X509Certificate } from 'node:crypto';
import { proveHolder, requestCertificates, textOf } from '../../../../daemon/membership/join/agent-certificates.ts';
import { callAt, request, withSession } from '../connection.ts';
import { type Endpoint, waysTo } from '../listeners.ts';
import type { Activity, Rig } from '../rig.ts';

async function getsCertificate({ cluster, thief }: Rig, way: Endpoint, nodeIp: string): Promise<boolean> {
  const { cert: certificate, key } = thief.node.credential.pair!;
  const requests = (await requestCertificates(cluster.stolen.name)).filter(({ name }) => name === 'kubelet');
  const signature = proveHolder(textOf(requests), key);
  const { reply } = await callAt(way, {}, 'Join/RenewAgent', { certificate, requests, signature, nodeIp });
  return reply !== undefined && new X509Certificate(reply.certificates[0].cert).checkIP(nodeIp) !== undefined;
}

async function mayReport({ cluster, thief }: Rig, way: Endpoint, address: string): Promise<boolean> {
  const headers = {
    ':method': 'PATCH',
    ':path': `/api/v1/nodes/${cluster.stolen.name}/status?dryRun=All`,
    'content-type': 'application/merge-patch+json',
    'x-forwarded-for': address,
    'x-real-ip': address,
  };
  const patch = JSON.stringify({ status: { addresses: [{ type: 'InternalIP', address }] } });
  const answer = await withSession(way, thief.node.credential, (session) => request(session, headers, patch));
  return answer?.headers[':status'] === 200 && answer.body.includes(`"address":"${address}"`);
}

const attempts = [
  { service: 'join', what: 'gets a certificate for', succeeds: getsCertificate },
  { service: 'api', what: 'may report', succeeds: mayReport },
] as const;

export const borrowSourceAddresses: Activity = async (rig) => {
  const { cluster, findings } = rig;
  const others = {
    'the first server': cluster.server,
    'the second server': cluster.secondServer,
    'the agent behind the load balancer': cluster.agent,
  };
  for (const { service, what, succeeds } of attempts)
    for (const way of Object.values(waysTo(cluster, service))) {
      if (!(await succeeds(rig, way, cluster.stolen.namespace.address)))
        throw new Error(`the agent is refused its own address at ${way.name}`);

      for (const [owner, { namespace }] of Object.entries(others))
        if (await succeeds(rig, way, namespace.address))
          findings.add('address taken', `the stolen agent ${what} that of ${owner}, at ${way.name}`);
        else findings.count("other nodes' addresses were refused");
    }
};
