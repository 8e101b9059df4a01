import { type Command, Option } from 'commander';
import { drainLosses, hostPathLosses } from '../../daemon/apimachinery/balsa/pod-losses.ts';
import {
  confirmDeparture,
  type DepartureFlags,
  givenFlags,
  removeWithConsent,
  unacceptedLosses,
} from '../../daemon/membership/drain/confirm-departure.ts';
import { NodesService } from '../../proto/generated/balsa/control/v1/nodes.ts';
import { type ConnectionFlags, connect, withServer } from '../client/connection.ts';
import type { NodesClient } from '../client/services.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { podsToEvict } from '../losses/pods.ts';
import { warnOfLosses } from '../losses/report.ts';
import { defaultDrainSeconds, drainNode, setUnschedulable } from '../nodes/maintenance.ts';
import { type OutputFlags, outputOption, tell } from '../output/output.ts';
import { withVolumes } from '../volumes/follow.ts';
import { type MoveAllFlags, moveAll } from '../volumes/move-all.ts';

/** Fits the 32 bits of the request's field. */
const maxSeconds = 999_999_999;

const seconds =
  (flag: string) =>
  (text: string): number => {
    if (!/^\d{1,9}$/.test(text)) throw new UsageError(`${flag} ${text}: expected a whole number, such as 60`);
    return Number(text);
  };

const timeoutOption = (): Option =>
  new Option('--timeout <duration>', 'how long to wait until it may go and its pods have left; 0 does not wait')
    .argParser((text) => (/^0s?$/.test(text) ? 0 : Math.min(flagSeconds('--timeout', text), maxSeconds)))
    .default(defaultDrainSeconds, '2m');

/** Another spelling of `--timeout`. */
const secondsOption = (flag: string): Option =>
  new Option(`${flag} <seconds>`).argParser(seconds(flag)).conflicts('timeout').hideHelp();

function cordon(program: Command, node: string, unschedulable: boolean, flags: OutputFlags): Promise<void> {
  const done = unschedulable ? 'cordoned' : 'uncordoned';
  return withServer(program, async (client) => {
    const changed = await setUnschedulable(client, node, unschedulable);
    tell(flags, `node/${node} ${changed ? '' : 'already '}${done}`, { node, unschedulable, changed });
  });
}

interface DrainFlags extends OutputFlags, MoveAllFlags, DepartureFlags {
  readonly timeout: number;
  readonly seconds?: number;
  readonly dryRun?: boolean;
  readonly moveVolumes?: boolean;
}

interface RemoveFlags extends OutputFlags, DepartureFlags {
  readonly timeout: number;
  readonly drainSeconds?: number;
}

const moveVolumes = (program: Command, nodes: NodesClient, node: string, flags: DrainFlags): Promise<string[]> =>
  withServer(program, (control) =>
    withVolumes(program, (volumes) =>
      moveAll({ control, nodes, volumes }, node, flags, () => setUnschedulable(control, node, true)),
    ),
  );

/** Files in a hostPath are there again after maintenance, so only a node that is being retired asks about them. */
async function confirmDrain(program: Command, node: string, flags: DrainFlags): Promise<void> {
  const pods = await withServer(program, (control) => podsToEvict(control, node));
  const [ofPods, ofHost] = [drainLosses(pods), hostPathLosses(pods)];
  warnOfLosses([...ofPods, ...ofHost].map(({ text }) => text));
  await confirmDeparture(unacceptedLosses([...ofPods, ...(flags.moveVolumes ? ofHost : [])], givenFlags(flags)));
}

async function drain(program: Command, node: string, flags: DrainFlags): Promise<void> {
  if (!flags.moveVolumes && flags.to !== undefined) throw new UsageError('--to needs --move-volumes');
  if (flags.dryRun) return (await import('../nodes/loss-report.ts')).printLossReport(program, node, flags);
  await confirmDrain(program, node, flags);
  using client = connect(program.opts<ConnectionFlags>(), NodesService);
  const moved = flags.moveVolumes && {
    moved: await moveVolumes(program, client, node, flags),
  };
  const request = { node, seconds: flags.seconds ?? flags.timeout, force: flags.force === true };
  const staying = await drainNode(client, request, (text) => warnOfLosses([text]));
  const advice = moved
    ? 'because they have no claim or are not local-path volumes'
    : 'and their pods wait for it, unless you add --move-volumes';
  if (staying !== '') process.stderr.write(`Warning: these volumes stay on ${node}, ${advice}: ${staying}\n`);
  tell(flags, `node/${node} drained`, { node, left: [], ...moved });
}

/** `balsactl node cordon|uncordon|drain|remove`. */
export function addNode(program: Command): void {
  const nodes = program.command('node').description('cordon, drain and remove nodes');
  nodes
    .command('cordon <node>')
    .description('mark a node as unschedulable')
    .addOption(outputOption())
    .action((node: string, flags: OutputFlags) => cordon(program, node, true, flags));
  nodes
    .command('uncordon <node>')
    .description('mark a node as schedulable')
    .addOption(outputOption())
    .action((node: string, flags: OutputFlags) => cordon(program, node, false, flags));
  nodes
    .command('drain <node>')
    .description('cordon a node and replace or evict its pods, for maintenance; uncordon it afterwards')
    .addOption(timeoutOption())
    .addOption(secondsOption('--seconds'))
    .addOption(
      new Option('--dry-run', "change nothing, and list what the node's loss would take down").conflicts('moveVolumes'),
    )
    .option('--move-volumes', 'first move its local-path volumes to other nodes, to retire it')
    .option('--to <node>', 'where to move them (default: the nodes with the most free space)')
    .option(
      '--force',
      'also delete pods that no controller would create again, and do not wait for the quorum or for replicated volumes',
    )
    .option('--delete-emptydir-data', 'also delete the files in emptyDir volumes')
    .option('--ignore-daemonsets', "for kubectl's habit: the pods of DaemonSets always stay")
    .option('-y, --yes', 'do not ask before pods or files are lost')
    .addOption(outputOption())
    .action((node: string, flags: DrainFlags) => drain(program, node, flags));
  nodes
    .command('remove <node>')
    .description('permanently remove a node, running or not: its pods, store membership, certificates and Node object')
    .addOption(timeoutOption())
    .addOption(secondsOption('--drain-seconds'))
    .option('--leave-volumes', 'remove the node even if it has volumes; their data stays on its disk')
    .option(
      '--force',
      'do not wait until its replicated volumes can do without it; also delete pods without a controller',
    )
    .option('--delete-emptydir-data', 'also delete the files in emptyDir volumes')
    .option('-y, --yes', 'do not ask before pods, files or images are lost')
    .addOption(outputOption())
    .action(async (node: string, flags: RemoveFlags) => {
      using client = connect(program.opts<ConnectionFlags>(), NodesService);
      const request = {
        node,
        drainSeconds: flags.drainSeconds ?? flags.timeout,
        refuseWithVolumes: !flags.leaveVolumes,
        force: flags.force === true,
        stopsAtLosses: true,
      };
      await removeWithConsent(
        (accepted) => client.remove({ ...request, accepted }),
        flags,
        ({ text }) => tell(flags, `${node}: ${text}`, { node, text }),
      );
    });
}
