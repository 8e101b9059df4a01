// Names the NetworkPolicies that cut DNS off under another policy engine, including those that were applied before it came.
import {
  allowsOnlyDnsPods,
  dnsEgressAdvice,
  mayHaveOtherPolicyEngine,
} from '../../daemon/apimachinery/balsa/dns-egress.ts';
import type { NetworkPolicy } from '../../daemon/apimachinery/types/networking-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { isDisabled } from '../../daemon/config/parts.ts';
import { readNetworkRecord } from '../../daemon/network/network-record.ts';
import { apiOf } from '../client/api-client.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { some } from '../output/words.ts';
import { askCluster, uncheckedFinding } from './ask-cluster.ts';
import type { Finding } from './finding.ts';

const check = 'NetworkPolicies';

export function judgeDnsEgress(policies: readonly NetworkPolicy[], address: string): Finding {
  const names = policies
    .filter((policy) => allowsOnlyDnsPods(policy, policies, address))
    .map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);
  if (names.length === 0) return { check, verdict: 'ok', found: 'none allows DNS only to pods', advice: '' };

  const found = `Balsa's DNS has no pods, so if Calico or Cilium enforces them, DNS is blocked in spite of ${some(names, 10)}`;
  return { check, verdict: 'warning', found, advice: dnsEgressAdvice(address) };
}

export async function examineDnsEgress(
  flags: ConnectionFlags,
  { dataDir, runDir }: { readonly dataDir: string; readonly runDir: string },
): Promise<Finding[]> {
  const node = await readNetworkRecord(runDir);
  if (node === undefined || isDisabled(node, 'dns') || !mayHaveOtherPolicyEngine(node.disable)) return [];

  const findings = await askCluster(flags, dataDir, async (client) => [
    judgeDnsEgress(await apiOf(client).items(resources.networkpolicies), node.clusterDns),
  ]);
  return typeof findings === 'string' ? [uncheckedFinding(check, findings)] : findings;
}
