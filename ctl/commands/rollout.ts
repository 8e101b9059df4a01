import type { Command } from 'commander';
import type { DaemonSet, Deployment, StatefulSet } from '../../daemon/apimachinery/types/apps-v1.ts';
import { endsWithin } from '../../daemon/lib/bounded-wait.ts';
import { type ConnectionFlags, connect } from '../client/connection.ts';
import type { ControlClient } from '../client/services.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { rolloutLosses } from '../losses/pods.ts';
import { warnOfLosses } from '../losses/report.ts';
import { get, type ObjectReference, parseReference, patch, watch } from '../objects/objects.ts';
import { rolloutProgress } from '../objects/rollout.ts';
import { deploymentOf, historyOf, NoDeploymentError, restartWorkload, rollBack } from '../objects/workload-actions.ts';
import { formatColumns } from '../output/columns.ts';
import { jsonOption, type OutputFlags, outputOption, tell, toJson } from '../output/output.ts';
import { withKubectlHint } from './kubectl-forms.ts';
import { impliedPlace, type NamespaceFlags, NamespaceOption } from './namespace-flag.ts';

const maxTimerMs = 2 ** 31 - 1;

interface RolloutFlags extends OutputFlags, NamespaceFlags {
  readonly toRevision?: string;
  readonly watch?: boolean;
  readonly timeout?: string;
}

async function followStatus(client: ControlClient, reference: ObjectReference, flags: RolloutFlags): Promise<void> {
  const first = await get<Deployment | DaemonSet | StatefulSet>(client, reference); // It must be there to begin with.
  const show = (object: Deployment | DaemonSet | StatefulSet): boolean => {
    const progress = rolloutProgress(object);
    if (flags.output || !progress.failed) tell(flags, progress.message, progress);
    else process.stderr.write(`${progress.message}\n`);
    if (progress.failed) process.exitCode = exitCodes.refused;
    return progress.done || progress.failed;
  };
  if (show(first) || flags.watch === false) return;
  let last = rolloutProgress(first).message;
  for await (const { type, object } of watch<Deployment | DaemonSet | StatefulSet>(client, reference)) {
    if (type === 'DELETED') throw new Error('object has been deleted');
    const { message } = rolloutProgress(object);
    if (message === last) continue;
    last = message;
    if (show(object)) return;
  }
  throw new Error('the server closed the connection before the rollout was done: try again');
}

async function showStatus(client: ControlClient, reference: ObjectReference, flags: RolloutFlags): Promise<void> {
  const { timeout = '0' } = flags;
  if (/^0[smh]?$/.test(timeout)) return followStatus(client, reference, flags);
  const timeoutMs = Math.min(flagSeconds('--timeout', timeout) * 1000, maxTimerMs);
  if (await endsWithin(timeoutMs, followStatus(client, reference, flags))) return;
  const { resource, name, namespace } = reference;
  throw new Error(
    `timed out waiting for the rollout\nhint: balsactl why ${resource}/${name} -n ${namespace || 'default'}`,
  );
}

async function showHistory(client: ControlClient, reference: ObjectReference, flags: RolloutFlags): Promise<void> {
  const revisions = await historyOf(client, await deploymentOf(client, reference));
  if (flags.output === 'json') return void process.stdout.write(toJson(revisions));
  const rows = revisions.map((each) => [String(each.number), each.changeCause]);
  process.stdout.write(`deployment.apps/${reference.name}\n${formatColumns(['revision', 'change-cause'], rows)}`);
}

async function undo(client: ControlClient, reference: ObjectReference, flags: RolloutFlags): Promise<void> {
  if (flags.toRevision !== undefined && !/^\d+$/.test(flags.toRevision))
    throw new UsageError(`--to-revision ${flags.toRevision}: expected a whole number`);
  const wanted = flags.toRevision === undefined ? undefined : Number(flags.toRevision);
  warnOfLosses(await rolloutLosses(client, reference));
  const result = await rollBack(client, reference, wanted);
  const { object, outcome, revision } = result;
  const skipped = `skipped rollback (current template already matches revision ${revision})`;
  tell(flags, `${object} ${outcome === 'skipped' ? skipped : outcome}${impliedPlace(flags)}`, result);
}

async function restart(client: ControlClient, reference: ObjectReference, flags: RolloutFlags): Promise<void> {
  warnOfLosses(await rolloutLosses(client, reference));
  const object = await restartWorkload(client, reference);
  tell(flags, `${object} restarted${impliedPlace(flags)}`, { object, outcome: 'restarted' });
}

/** While it is paused, a Deployment can be changed many times, and rolls out once. */
const setPaused =
  (paused: boolean, done: string) =>
  async (client: ControlClient, reference: ObjectReference, flags: RolloutFlags): Promise<void> => {
    const deployment = await deploymentOf(client, reference);
    if ((deployment.spec.paused ?? false) === paused)
      throw new Error(`deployments.apps "${reference.name}" is ${paused ? 'already' : 'not'} paused`);
    if (!paused) warnOfLosses(await rolloutLosses(client, reference));
    const { object } = await patch(client, reference, { spec: { paused: paused || null } });
    tell(flags, `${object} ${done}${impliedPlace(flags)}`, { object, outcome: done });
  };

/** `balsactl rollout status|history|undo|restart|pause|resume <resource>/<name>`. */
export function addRollout(program: Command): void {
  const rollout = program.command('rollout').description('watch, undo, pause or restart the rollout of a workload');
  const add = (
    verb: string,
    description: string,
    run: (client: ControlClient, reference: ObjectReference, flags: RolloutFlags) => Promise<void>,
  ): Command =>
    rollout
      .command(`${verb} <resource> [name]`)
      .description(description)
      .addOption(new NamespaceOption())
      .addOption(verb === 'status' ? outputOption() : jsonOption())
      .action(async (resource: string, name: string | undefined, flags: RolloutFlags) => {
        const reference = parseReference(resource, name, flags.namespace);
        using client = connect(program.opts<ConnectionFlags>());
        try {
          await run(client, reference, flags);
        } catch (error) {
          const hasRevisions = error instanceof NoDeploymentError && ['DaemonSet', 'StatefulSet'].includes(error.kind);
          throw hasRevisions && ['history', 'undo'].includes(verb)
            ? new Error(withKubectlHint(program, error.message))
            : error;
        }
      });
  add('status', 'wait until the rollout is done; exit code 1 when it is stuck', showStatus)
    .option('--timeout <duration>', 'how long to wait (default: no limit)')
    .option('--no-watch', 'print the current status and exit');
  add('history', 'list the revisions of a Deployment', showHistory);
  add('undo', 'roll back to an earlier revision of a Deployment', undo).option(
    '--to-revision <number>',
    'revision to roll back to (default: the previous one)',
  );
  add('restart', 'restart the pods of a workload with a new rollout', restart);
  add('pause', 'pause the rollout of a Deployment', setPaused(true, 'paused'));
  add('resume', 'resume a paused Deployment', setPaused(false, 'resumed'));
}
