// Asks before a drain or a removal takes something that cannot be had back. For balsactl and `balsad leave`.
import type { RemoveNodeStep } from '../../../proto/generated/balsa/control/v1/nodes.ts';
import type { DepartureLoss } from '../../apimachinery/balsa/pod-losses.ts';
import { confirm } from '../../lib/confirm.ts';

export interface DepartureFlags {
  readonly force?: boolean;
  readonly deleteEmptydirData?: boolean;
  readonly leaveVolumes?: boolean;
  readonly yes?: boolean;
}

export const givenFlags = (flags: DepartureFlags): string[] =>
  Object.entries({
    '--force': flags.force,
    '--delete-emptydir-data': flags.deleteEmptydirData,
    '--leave-volumes': flags.leaveVolumes,
    '--yes': flags.yes,
  }).flatMap(([flag, isGiven]) => (isGiven ? flag : []));

/** `accepted` has flags, and the texts of losses that the user has answered for. */
export const unacceptedLosses = (losses: readonly DepartureLoss[], accepted: readonly string[]): DepartureLoss[] =>
  losses.filter(({ text, flag }) => flag !== '' && ![text, flag, '--yes'].some((one) => accepted.includes(one)));

/** Throws unless the user accepts the losses, which the caller has named. */
export async function confirmDeparture(losses: readonly DepartureLoss[]): Promise<void> {
  if (losses.length === 0) return;

  const flags = [...new Set(losses.map(({ flag }) => flag))];
  // `--force` also skips the wait for the quorum, so the refusal offers a way without it.
  await confirm('This cannot be undone. Go on?', flags.includes('--yes') ? '--yes' : `${flags.join(' ')}, or --yes,`);
}

/** Requests a removal until the server meets no loss that the user has not accepted. */
export async function removeWithConsent(
  remove: (accepted: string[]) => AsyncIterable<RemoveNodeStep>,
  flags: DepartureFlags,
  onStep: (step: RemoveNodeStep) => void,
): Promise<void> {
  const accepted = givenFlags(flags);
  for (;;) {
    const losses: DepartureLoss[] = [];
    for await (const step of remove(accepted)) {
      if (!accepted.includes(step.text)) onStep(step);
      if (step.flag !== '') losses.push(step);
    }
    if (losses.length === 0) return;

    await confirmDeparture(losses);
    accepted.push(...losses.map(({ text }) => text));
  }
}
