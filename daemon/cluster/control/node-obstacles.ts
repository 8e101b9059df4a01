// The answer to "may this node go now?", which a drain waits for. Disruption budgets are asked with each eviction.
import { isSilent } from '../../apimachinery/balsa/node-loss.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { nodes, persistentvolumes } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { lookupIn } from '../../local-path/rules/replication/copy-health.ts';
import { whyVolumeNeedsNode } from '../../local-path/rules/replication/departure.ts';
import type { Member } from '../../store/store.ts';
import { probeTcp } from '../../transport/tcp-probe.ts';

const probeTimeoutMs = 2000;

/** A server that runs no pods has no Node, and a Node turns silent only after some seconds. So its Raft port is tried too. */
async function isRunning({ peerUrls: [url] }: Member, node: Node | null | undefined): Promise<boolean> {
  if (url === undefined || isSilent(node)) return false;
  const { hostname, port } = new URL(url);
  const probe = { to: hostname.replace(/^\[|\]$/g, ''), port: Number(port) };
  return (await probeTcp(probe, AbortSignal.timeout(probeTimeoutMs))) === 'accepted';
}

/** One or two servers lose their quorum with any server, so waiting cannot help them. */
async function whyQuorumNeeds(name: string, members: readonly Member[], all: readonly Node[]): Promise<string[]> {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const others = voters.filter((voter) => voter.name !== name);
  if (voters.length < 3 || others.length === voters.length) return [];

  const nodeNamed = lookupIn(all);
  const running = await Promise.all(others.map((voter) => isRunning(voter, nodeNamed(voter.name))));
  const down = others.filter((_, index) => !running[index]).map((voter) => voter.name);
  if (others.length - down.length > voters.length / 2) return [];
  return [`the cluster would lose its quorum without ${name}, because these servers are down: ${down.join(', ')}`];
}

/** Returns a sentence for each thing that needs the node now. `members` is empty on an external etcd. */
export async function obstaclesToLeaving(
  client: ApiClient,
  members: readonly Member[],
  name: string,
): Promise<string[]> {
  const [{ items: all }, { items: volumes }] = await Promise.all([
    client.list(nodes),
    client.list(persistentvolumes, { skipUnreadable: true }),
  ]);
  const nodeNamed = lookupIn(all);
  const ofVolumes = volumes.flatMap((volume) => whyVolumeNeedsNode(volume, name, nodeNamed) ?? []);
  return [...(await whyQuorumNeeds(name, members, all)), ...ofVolumes];
}
