// Turns the output of a containerd that did not start into its reason and the way out.
import { errorMessage } from '../../../lib/errors.ts';
import { messagePatterns } from '../../message-patterns.ts';
import { inotifyRemedy } from '../../node/host-probes.ts';
import { findCutDatabase } from './databases.ts';

const { damagedState, inotifyExhausted, otherLogEntry } = messagePatterns.containerdStart;

/** Containers outlive containerd, and an empty root has no record of them. The reboot ends them. */
export const damagedRootRemedy = (root: string): string =>
  `Stop balsad, move ${root} away and reboot. The cluster and its volumes stay; images are pulled again, and imported ones must be imported again`;

/** Removes the log entries that can quote a pod or an image. The quoted log may begin in the middle of one. */
const ownOutput = (message: string): string =>
  message.replace(/ends with: (?:(?!containerd: |panic: |time=).*)?/, '\n').replace(otherLogEntry, '');

/** `root` is containerd's root directory. */
export function containerdStartError(error: unknown, root: string): unknown {
  const output = ownOutput(errorMessage(error));
  // containerd's reason for exiting follows many lines about its plugins.
  const reason = /^containerd: (.+)/ms.exec(output)?.[1]?.trimEnd();
  const cut = findCutDatabase(root);
  if (cut !== undefined || damagedState.test(output)) {
    const sign = /^panic: .+|invalid UUID|failed to recover state: .+/m.exec(output)?.[0] ?? 'a panic in bbolt';
    const detail = reason ?? (cut === undefined ? sign : `${cut} is cut short`);
    return new Error(
      `containerd did not start: its database seems damaged, as after a power cut (${detail}). ${damagedRootRemedy(root)}`,
    );
  }
  if (reason === undefined) return error;
  const remedy = inotifyExhausted.test(reason) ? `; ${inotifyRemedy}` : '';
  return new Error(`containerd did not start: ${reason}${remedy}`);
}
