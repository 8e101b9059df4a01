// The part of `balsactl status` that says what becomes of the pods of silent nodes.

import type { Command } from 'commander';
import { isNodeReady } from '../../daemon/apimachinery/conditions.ts';
import { nodes } from '../../daemon/apimachinery/types/resources.ts';
import { within } from '../../daemon/lib/bounded-wait.ts';
import { isSilent } from '../../daemon/node-loss/rules/node-loss.ts';
import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import type { ControlClient } from '../client/services.ts';
import { readFastFailover } from '../cluster/settings.ts';
import { outlooksOn, type SharedOutlook, silenceOf } from '../losses/lost-node.ts';
import { oneLine } from '../output/terminal.ts';
import { some } from '../output/words.ts';

const timeoutMs = 5000;
const maxNodes = 10;

interface Failover {
  readonly node: string;
  readonly state: string;
  /** Absent if the node's pods were not read. */
  readonly outlooks?: readonly SharedOutlook[];
}

const notRead = (node: string): Failover => ({ node, state: 'is not ready' });

async function read(program: Command, client: ControlClient, names: readonly string[]): Promise<Failover[]> {
  const { LiveFacts } = await import('../why/live-facts.ts');
  const fastFailover = await readFastFailover(program);
  const facts = new LiveFacts(client, Date.now(), 'read');

  const failoverOf = (name: string, index: number): Failover | [] => {
    const node = index < maxNodes && facts.get(nodes, undefined, name);
    if (!node) return notRead(name);
    // A node that reports its own fault still stops its pods when it is told to.
    if (!isSilent(node) && !isNodeReady(node)) return [];
    const outlooks = outlooksOn(node, facts, fastFailover);
    if (isSilent(node)) return { node: name, state: silenceOf(node), outlooks };
    // Its balsad may only be restarting, which is no reason for a drastic step.
    const state = 'does not answer, but does not count as lost yet';
    return { node: name, state, outlooks: outlooks.map((outlook) => ({ ...outlook, next: undefined })) };
  };
  return (await facts.settle(() => names.flatMap(failoverOf))).result;
}

export async function findFailover(
  program: Command,
  client: ControlClient,
  reply: StatusResponse,
): Promise<Failover[]> {
  const names = reply.nodes.filter(({ ready }) => !ready).map(({ name }) => name);
  if (names.length === 0) return [];
  return (await within(timeoutMs, read(program, client, names))) ?? names.map(notRead);
}

export function failoverText(all: readonly Failover[]): string {
  const lines: string[] = [];
  for (const { node, state, outlooks = [] } of all) {
    if (outlooks.length > 0) lines.push('', `Node ${node} ${state}. Its pods:`);
    for (const [next, same] of Map.groupBy(outlooks, (outlook) => outlook.next)) {
      lines.push(...same.map(({ pods, message }) => `  ${some(pods)}: ${message}`));
      if (next) lines.push(`    Next: ${next}.`);
    }
  }

  const unread = all.filter(({ outlooks }) => !outlooks).map(({ node }) => node);
  if (unread.length > 0) lines.push('', `For the pods of ${some(unread)}, ask balsactl why node/<name>.`);
  return lines.map((line) => `${oneLine(line)}\n`).join('');
}
