// The advice for a replicated volume that waits. A command that can lose data stands last, in the sentence that names the loss.
import { shellWord } from '../../../lib/shell-quote.ts';
import type { ObservedCopy } from './copy-health.ts';
import { isLeftBehind } from './transitions.ts';

export function repairStep({ node, obstacle }: ObservedCopy): string {
  if (obstacle === 'DaemonSilent') return `start balsad on ${node}`;
  return obstacle === 'DiskFailed' ? `repair the fault on ${node}` : `bring ${node} back`;
}

/** In the middle of a resync, a copy mixes old and new blocks, and holds no usable file system. */
const isUsable = ({ state, obstacle, report }: ObservedCopy): boolean =>
  obstacle === undefined && state !== 'New' && report.device?.disk !== 'Inconsistent' && !report.isInconsistent;

/** `claim`: the claim's name and namespace, as arguments of a command. */
const useCopyCommand = (claim: string, node: string): string => `balsactl volume use-copy ${claim} --node ${node}`;

function lastResort(claim: string, awaited: ObservedCopy, other: ObservedCopy | undefined): string {
  if (other !== undefined && isUsable(other)) {
    const wasCurrent = other.state === 'Unconfirmed' && other.report.wasCurrent && !other.mustCheckIn;
    const loss = wasCurrent
      ? `no write, unless the disk of ${other.node} had failed just before its restart (only ${other.node} itself reports that its copy was current)`
      : `every write that only ${awaited.node} has`;
    return `run ${useCopyCommand(claim, shellWord(other.node))}, which loses ${loss}`;
  }

  const subject = awaited.obstacle === 'DiskFailed' ? claim : `--from-node ${shellWord(awaited.node)} --to <node>`;
  return `run balsactl volume restore ${subject}, which loses what was written since the last backup`;
}

/** A silent node may be back in a moment, or its pods may still write. A device also lacks its disk while it is set up. */
export const mayPass = ({ obstacle, report }: ObservedCopy): boolean =>
  obstacle === 'Silent' || obstacle === 'DaemonSilent' || (obstacle === 'DiskFailed' && report.problem === undefined);

export function adviceWhileAwaiting(claim: string, awaited: ObservedCopy, other: ObservedCopy | undefined): string {
  // A copy whose machine has restarted cannot go on without the other, unless that is outdated.
  const needsBoth = other?.obstacle !== undefined && !isLeftBehind(other);
  const steps = needsBoth ? `${repairStep(awaited)} and ${repairStep(other)}` : repairStep(awaited);
  const repair = `${steps}, and the volume goes on with every write`;
  if (mayPass(awaited) || (other && mayPass(other))) return `${repair}; if that fails, ask again in a minute`;

  const condition = awaited.obstacle === 'DiskFailed' ? 'its copy is lost for good' : 'it is off and lost for good';
  return `${repair}. Only if ${condition}, ${lastResort(claim, awaited, other)}`;
}

/** After a restore, the record does not even tell which nodes have a copy. */
export function adviceToChoose(claim: string, copies: readonly ObservedCopy[]): string {
  const repairs = copies.filter(({ obstacle }) => obstacle !== undefined).map((copy) => `${repairStep(copy)}; `);
  const choice = `run ${useCopyCommand(claim, '<node>')}, which loses every write that only another copy has`;
  return `${repairs.join('')}find out on which node the pod ran last, and ${choice}. The other copy is kept`;
}

export const adviceForDifferences = (claim: string): string =>
  `check both nodes' disks and the data; then run ${useCopyCommand(claim, '<node>')} for the sound copy, which loses the other's version of those blocks`;

export const adviceForKeptCopy = (claim: string, node: string): string =>
  `to delete it with any writes that only it has, run balsactl volume discard-copy ${claim} --node ${shellWord(node)}`;
