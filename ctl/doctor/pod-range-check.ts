// Names the pods to which another network gave an address outside `--pod-cidr`, as Calico's default pool does. The proxy
// masquerades their requests to Services, so a NetworkPolicy sees the node's address and blocks them.
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { isDisabled } from '../../daemon/config/parts.ts';
import { cidrsContain } from '../../daemon/lib/ip.ts';
import { readNetworkRecord } from '../../daemon/network/network-record.ts';
import { apiOf } from '../client/api-client.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { some } from '../output/words.ts';
import { askCluster, uncheckedFinding } from './ask-cluster.ts';
import type { Finding } from './finding.ts';

const check = 'pod addresses';

export function judgePodRange(pods: readonly Pod[], podCidrs: readonly string[]): Finding {
  const range = podCidrs.join(',');
  const outside = pods.flatMap(({ metadata, spec, status }) =>
    spec.hostNetwork || !status?.podIP || cidrsContain(podCidrs, status.podIP)
      ? []
      : [`${metadata.namespace}/${metadata.name} (${status.podIP})`],
  );
  if (outside.length === 0) return { check, verdict: 'ok', found: `all lie in ${range}`, advice: '' };

  return {
    check,
    verdict: 'warning',
    found: `outside ${range}, so NetworkPolicies can block their requests to Services: ${some(outside, 3)}`,
    advice: `give your pod network the range ${range} (Calico: its IPPool), and then restart these pods`,
  };
}

export async function examinePodRange(
  flags: ConnectionFlags,
  { dataDir, runDir }: { readonly dataDir: string; readonly runDir: string },
): Promise<Finding[]> {
  const node = await readNetworkRecord(runDir);
  if (node?.proxyMode === undefined || !isDisabled(node, 'network')) return [];

  const running = { fieldSelector: 'status.phase=Running' };
  const findings = await askCluster(flags, dataDir, async (client) => [
    judgePodRange(await apiOf(client).items(resources.pods, running), node.podCidrs),
  ]);
  return typeof findings === 'string' ? [uncheckedFinding(check, findings)] : findings;
}
