// A real agent among the simulated ones, with a pod whose NetworkPolicy admits all of their pods.
import { join } from 'node:path';
import { tableName } from '../../../daemon/network/policy/policy-table.ts';
import { joinFlags } from '../../harness/cluster.ts';
import type { TestNode } from '../../harness/test-node.ts';
import type { Testbed } from '../common/testbed.ts';

/** Has the agent's next start load a script of this directory, which writes to `file`. */
export function preload(agent: TestNode, script: string, file: string, ...nodeFlags: string[]): void {
  const [node = '', ...args] = agent.programs.balsad;
  const url = new URL(`${script}?${new URLSearchParams({ file })}`, import.meta.url);
  agent.programs = { ...agent.programs, balsad: [node, ...nodeFlags, `--import=${url}`, ...args] };
}

export const heapFileOf = (agent: TestNode): string => join(agent.directory, 'heap');

/** The agent is cordoned, so that the load's pods are elsewhere. */
export async function startRealAgent(testbed: Testbed, server: TestNode): Promise<TestNode> {
  const agent = testbed.host('agent');
  preload(agent, 'report-heap.mjs', heapFileOf(agent), '--expose-gc');
  await agent.start(undefined, await joinFlags(server));
  const fromLoad = { namespaceSelector: {}, podSelector: { matchExpressions: [{ key: 'app', operator: 'Exists' }] } };
  await server.apply({
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { name: 'web' },
    spec: { podSelector: { matchLabels: { run: 'web' } }, ingress: [{ from: [fromLoad] }] },
  });
  await server.kubectl(['run', 'web', '--image=balsa.local/demo:v1']);
  await server.kubectl(['wait', '--for=condition=Ready', '--timeout=90s', 'pod/web']);
  await server.kubectl(['cordon', agent.name]);
  return agent;
}

/** An element of a set, as `nft --json` shows it. */
type Element = string | { readonly range?: readonly [string, string]; readonly prefix?: { readonly len: number } };

const numberOf = (address: string): number => address.split('.').reduce((sum, part) => 256 * sum + Number(part), 0);

function addressesIn(element: Element): number {
  if (typeof element === 'string') return 1;
  if (element.range !== undefined) return numberOf(element.range[1]) - numberOf(element.range[0]) + 1;
  return element.prefix === undefined ? 0 : 2 ** (32 - element.prefix.len);
}

/** Throws unless a set of the agent's rules has exactly so many addresses: an agent that ignored the pods would need no memory. */
export async function checkPolicyPeers(agent: TestNode, pods: number): Promise<void> {
  const { nftables }: { nftables: { set?: { elem?: Element[] } }[] } = JSON.parse(
    await agent.namespace.exec(['nft', '--json', 'list', 'table', 'ip', tableName]),
  );
  const sizes = nftables.flatMap(
    ({ set }) => set?.elem?.reduce((sum: number, each) => sum + addressesIn(each), 0) ?? [],
  );
  if (!sizes.includes(pods)) throw new Error(`the agent's policy does not admit ${pods} pods: its sets have ${sizes}`);
}
