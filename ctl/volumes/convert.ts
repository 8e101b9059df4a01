import { confirm } from '../../daemon/lib/confirm.ts';
import type { ConvertResponse } from '../../proto/generated/balsa/control/v1/volumes.ts';
import type { VolumesClient } from '../client/services.ts';
import { type OutputFlags, tell } from '../output/output.ts';
import { escapeControls } from '../output/terminal.ts';
import { follow } from './follow.ts';
import { describePods } from './restore-advice.ts';

export interface ConvertFlags extends OutputFlags {
  readonly namespace?: string;
  readonly size?: string;
  readonly replicas?: '1' | '2';
  readonly force?: boolean;
  readonly yes?: boolean;
}

const enforced = 'and enforced: writes beyond it fail until you grow the claim.';

/** By the value of `--replicas`. */
const wordings = {
  none: {
    kind: 'a file-backed volume',
    relation: 'is backed up with',
    consequence: `The size is reserved on the node's disk, ${enforced}`,
    unchanged: 'is file-backed already',
    changed: 'is file-backed now',
  },
  1: {
    kind: 'an unreplicated, file-backed volume',
    relation: 'shares a pod with',
    consequence: 'The copy on the other node is deleted, and the pods no longer survive the loss of their node.',
    unchanged: 'is not replicated',
    changed: 'is no longer replicated',
  },
  2: {
    kind: 'a replicated volume',
    relation: 'shares a pod with',
    consequence: `The size is reserved on the disks of two nodes, ${enforced}`,
    unchanged: 'is replicated already',
    changed: 'is replicated now, and protected once balsactl volume list shows two current copies',
  },
};

function printPlan({ conversions, pods }: ConvertResponse, named: string, flags: ConvertFlags): void {
  const { kind, relation, consequence } = wordings[flags.replicas ?? 'none'];
  const lines = conversions.map(({ operation, leastSize }) => {
    const { namespace, claim } = operation!;
    const subject = `${namespace}/${claim}${claim === named ? '' : `, which ${relation} ${named},`}`;
    const orMore = claim === named && flags.size ? '' : ', or more if its files need it';
    return `${subject} becomes ${kind} of ${leastSize}${orMore}.`;
  });
  lines.push(consequence);
  if (pods.length > 0) {
    const forGood = flags.force ? ' A pod without a controller does not come back.' : '';

    lines.push(
      `This stops ${describePods(pods)} while the changed files are copied again: minutes, for a large database.${forGood}`,
    );
  }
  process.stderr.write(`${lines.join('\n')}\n`);
}

/** `balsactl volume convert`. */
export async function convert(client: VolumesClient, named: string, flags: ConvertFlags): Promise<void> {
  const { namespace = 'default', size = '', force = false, replicas } = flags;
  const { unchanged, changed } = wordings[replicas ?? 'none'];
  const request = (dryRun: boolean) => {
    const conversion = { namespace, claim: named, size, force, dryRun };
    return replicas ? client.setReplicas({ conversion, replicas: Number(replicas) }) : client.convert(conversion);
  };

  const plan = await request(true);
  if (plan.conversions.length === 0)
    return tell(flags, `${namespace}/${named} ${unchanged}`, { namespace, claims: [] });
  printPlan(plan, named, flags);
  if (process.stdin.isTTY && !flags.yes) await confirm('Convert?');

  const claims: string[] = [];
  const lines: string[] = [];
  const failures: string[] = [];
  for (const { operation } of (await request(false)).conversions) {
    const { claim, error, message } = await follow(client, operation!);
    const state = error === '' ? changed : `was not converted: ${error}`;
    const line = escapeControls(`${namespace}/${claim} ${state}${message && `; ${message}`}`);
    if (error === '') claims.push(claim);
    (error === '' ? lines : failures).push(line);
  }
  if (claims.length > 0) tell(flags, lines.join('\n'), { namespace, claims });
  if (failures.length > 0) throw new Error(failures.join('\n'));
}
