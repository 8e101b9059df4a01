import type { KnownDifference } from '../../known-differences.ts';
import { readObservations } from '../recording.ts';
import type { Observations } from '../run.ts';
import { recordingOf } from './run.ts';

// `title` is matched against `<way>-<owner> <stage>`, and `line` against `<section>.<path> is <Balsa's>, not <the kubelet's>`. All are meant.
const knownDifferences: readonly KnownDifference[] = [
  {
    why: 'a pod that the kubelet ends has failed, even if it exits with 0: its Job has not done its work',
    title: /^clean-shutdown-job ended$/,
    line: /^(pod\.phase is "Failed", not "Succeeded"|pod\.reason is "Terminated", not undefined|job\.succeeded is 0, not 1)$/,
  },
  {
    why: 'a pod that has left the API while no kubelet ran gets its hooks, and 30 s',
    title: /^forced-while-away/,
    line: /^stops\.[\w-]+\.(hooks is 1, not 0|seconds is "under 100", not 2)$/,
  },
];

/** Undefined: the difference is not known. */
export const reasonFor = (title: string, line: string): KnownDifference | undefined =>
  knownDifferences.find((known) => known.line.test(line) && (known.title?.test(title) ?? true));

/**
 * The recording, and that a restarted kubelet does not admit a running pod again. Upstream fails a pod whose node has lost a label, after 2 s
 * or after its grace period.
 */
export function expectedOn(node: string): Observations {
  const recorded = readObservations(recordingOf(node));
  const title = 'rejection-after-restart-bare killed';
  const each = (value: unknown) => ({ sidecar: value, 'last-sidecar': value, app: value });
  const runsOn = {
    pod: { object: 'kept', phase: 'Running', ready: 'True' },
    stops: each({ hooks: 0 }),
    containers: each('running #0'),
    never: 'killed',
  };
  return node === 'ordinary' ? recorded.set(title, runsOn) : recorded;
}
