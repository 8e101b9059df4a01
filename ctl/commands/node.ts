import { type ServiceError, status } from '@grpc/grpc-js';
import type { Command } from 'commander';
import type { Node } from '../../daemon/apimachinery/types/core-v1.ts';
import { describeVolumes } from '../../daemon/local-path/control-api/stranded.ts';
import { type ControlClient, PatchRequest_Type } from '../../proto/generated/balsa/control/v1/control.ts';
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
import { withVolumes } from '../volumes/follow.ts';
import { type MoveAllFlags, moveAll, volumesOn } from '../volumes/move-all.ts';

const seconds =
  (flag: string) =>
  (text: string): number => {
    if (!/^\d{1,9}$/.test(text)) throw new UsageError(`${flag} ${text}: expected a whole number, such as 60`);
    return Number(text);
  };

/** Sets whether new pods may come to a node. Returns whether that is a change. */
async function setUnschedulable(client: ControlClient, node: string, unschedulable: boolean): Promise<boolean> {
  const reference = { resource: 'nodes', name: node, namespace: '' };
  const { spec } = await get<Node>(client, reference);
  if ((spec?.unschedulable ?? false) === unschedulable) return false;
  const change = { spec: { unschedulable: unschedulable || null } };
  await patch(client, reference, { type: PatchRequest_Type.MERGE, patch: change });
  return true;
}

function cordon(program: Command, node: string, unschedulable: boolean, flags: OutputFlags): Promise<void> {
  const done = unschedulable ? 'cordoned' : 'uncordoned';
  return withServer(program, async (client) => {
    const changed = await setUnschedulable(client, node, unschedulable);
    tell(flags, `node/${node} ${changed ? '' : 'already '}${done}`, { node, unschedulable, changed });
  });
}

interface DrainFlags extends OutputFlags, MoveAllFlags {
  readonly seconds: number;
  readonly moveVolumes?: boolean;
}

const moveVolumes = (program: Command, nodes: NodesClient, node: string, flags: DrainFlags): Promise<string[]> =>
  withServer(program, (control) =>
    withVolumes(program, (volumes) =>
      moveAll({ control, nodes, volumes }, node, flags, () => setUnschedulable(control, node, true)),
    ),
  );

async function warnOfVolumes(client: NodesClient, node: string, advice: string): Promise<void> {
  const volumes = await volumesOn(client, node).catch((error: ServiceError) => {
    if (error.code !== status.UNIMPLEMENTED) throw error;
    return [];
  });
  if (volumes.length > 0)
    process.stderr.write(`Warning: these volumes stay on ${node}, ${advice}: ${describeVolumes(volumes)}\n`);
}

async function drain(program: Command, node: string, flags: DrainFlags): Promise<void> {
  if (!flags.moveVolumes && (flags.to !== undefined || flags.force))
    throw new UsageError('--to and --force need --move-volumes');
  const client = connect(program.opts<ConnectionFlags>(), NodesClient);
  try {
    const moved = flags.moveVolumes && {
      moved: await moveVolumes(program, client, node, flags),
    };
    const { left } = await call<DrainNodeResponse>((done) => client.drain({ node, seconds: flags.seconds }, done));
    if (left.length > 0)
      throw new Error(`pods are left on ${node}, perhaps blocked by a PodDisruptionBudget: ${left.join(', ')}`);
    const advice = moved
      ? 'because they have no claim or are not local-path volumes'
      : 'and their pods wait for it, unless you add --move-volumes';
    await warnOfVolumes(client, node, advice);
    tell(flags, `node/${node} drained`, { node, left, ...moved });
  } finally {
    client.close();
  }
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
    .option('--move-volumes', 'first move its local-path volumes to other nodes, to retire it')
    .option('--to <node>', 'where to move them (default: the nodes with the most room)')
    .option('--force', 'also move the volumes of pods that no controller would create again')
    .addOption(jsonOption())
    .action((node: string, flags: DrainFlags) => drain(program, node, flags));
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
