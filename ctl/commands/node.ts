import type { Command } from 'commander';
import type { Node } from '../../daemon/apimachinery/types/core-v1.ts';
import { PatchRequest_Type } from '../../proto/generated/balsa/control/v1/control.ts';
import {
  type DrainNodeResponse,
  NodesClient,
  type RemoveNodeStep,
} from '../../proto/generated/balsa/control/v1/nodes.ts';
import { call, withServer } from '../client/call.ts';
import { type ConnectionFlags, connect } from '../client/connection.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { get, patch } from '../objects/objects.ts';
import { jsonOption, type OutputFlags, tell } from '../output/output.ts';

const seconds =
  (flag: string) =>
  (text: string): number => {
    if (!/^\d{1,9}$/.test(text)) throw new UsageError(`${flag} ${text}: expected a whole number, such as 60`);
    return Number(text);
  };

/** Whether new pods may come to a node. */
function cordon(program: Command, node: string, unschedulable: boolean, flags: OutputFlags): Promise<void> {
  const done = unschedulable ? 'cordoned' : 'uncordoned';
  return withServer(program, async (client) => {
    const reference = { resource: 'nodes', name: node, namespace: '' };
    const { spec } = await get<Node>(client, reference);
    const isSo = (spec?.unschedulable ?? false) === unschedulable;
    if (!isSo)
      await patch(client, reference, {
        type: PatchRequest_Type.MERGE,
        patch: { spec: { unschedulable: unschedulable || null } },
      });
    tell(flags, `node/${node} ${isSo ? 'already ' : ''}${done}`, { node, unschedulable, changed: !isSo });
  });
}

/** `balsactl node cordon|uncordon|drain|remove`. */
export function addNode(program: Command): void {
  const nodes = program.command('node').description('cordon, drain and remove nodes');
  nodes
    .command('cordon <node>')
    .description('mark a node as unschedulable')
    .addOption(jsonOption())
    .action((node: string, flags: OutputFlags) => cordon(program, node, true, flags));
  nodes
    .command('uncordon <node>')
    .description('mark a node as schedulable')
    .addOption(jsonOption())
    .action((node: string, flags: OutputFlags) => cordon(program, node, false, flags));
  nodes
    .command('drain <node>')
    .description('cordon a node and evict its pods, for maintenance; uncordon it afterwards')
    .option('--seconds <seconds>', 'timeout for the drain', seconds('--seconds'), 120)
    .addOption(jsonOption())
    .action(async (node: string, flags: OutputFlags & { seconds: number }) => {
      const client = connect(program.opts<ConnectionFlags>(), NodesClient);
      try {
        const { left } = await call<DrainNodeResponse>((done) => client.drain({ node, seconds: flags.seconds }, done));
        if (left.length > 0)
          throw new Error(`pods are left on ${node}, perhaps blocked by a PodDisruptionBudget: ${left.join(', ')}`);
        tell(flags, `node/${node} drained`, { node, left });
      } finally {
        client.close();
      }
    });
  nodes
    .command('remove <node>')
    .description('permanently remove a node, running or not: its pods, store membership, certificates and Node object')
    .option('--drain-seconds <seconds>', 'timeout for evicting its pods', seconds('--drain-seconds'), 120)
    .option('--leave-volumes', 'go on although volumes have their only copy there; their data stays on its disk')
    .addOption(jsonOption())
    .action(async (node: string, flags: OutputFlags & { drainSeconds: number; leaveVolumes?: boolean }) => {
      const client = connect(program.opts<ConnectionFlags>(), NodesClient);
      try {
        const request = { node, drainSeconds: flags.drainSeconds, refuseWithVolumes: !flags.leaveVolumes };
        for await (const step of client.remove(request)) {
          const { text } = step as RemoveNodeStep;
          tell(flags, `${node}: ${text}`, { node, text });
        }
      } finally {
        client.close();
      }
    });
}
