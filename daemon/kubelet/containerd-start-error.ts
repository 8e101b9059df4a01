// Turns the output of a containerd that did not start into its reason and the way out.
import { errorMessage } from '../lib/errors.ts';
import { inotifyRemedy } from './node/host-probes.ts';

/** bbolt refuses a database or panics on it, or the CRI service finds its records inconsistent. */
const damagedState =
  /invalid database|^go\.etcd\.io\/bbolt\.|failed to recover state: failed to (reserve|get metadata)/m;

/** `root` is containerd's root directory. */
export function containerdStartError(error: unknown, root: string): unknown {
  const output = errorMessage(error);
  // containerd's reason for exiting follows many lines about its plugins.
  const reason = /(?:^|ends with: )containerd: (.+)/ms.exec(output)?.[1]?.trimEnd();
  if (damagedState.test(output)) {
    const detail = reason ?? /^panic: .+|failed to recover state: .+/m.exec(output)?.[0] ?? 'a panic in bbolt';
    return new Error(
      `containerd did not start: its database seems damaged, as after a power cut (${detail}). Move ${root} away and reboot. ` +
        'The cluster and its volumes stay; images are pulled again, and imported ones must be imported again',
    );
  }
  if (reason === undefined) return error;
  // containerd calls the end of inotify's instances "too many open files", and of its watches "no space left on device".
  const remedy = /fsnotify watcher|failed to watch/.test(reason) ? `; ${inotifyRemedy}` : '';
  return new Error(`containerd did not start: ${reason}${remedy}`);
}
