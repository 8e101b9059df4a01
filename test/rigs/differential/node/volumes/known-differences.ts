import type { KnownDifference } from '../../known-differences.ts';
import type { Observations } from '../run.ts';

// `title` is matched against the step, and `line` against `<section>.<path> is <Balsa's>, not <the kubelet's>`. All are meant.
const knownDifferences: readonly KnownDifference[] = [
  { why: "upstream's own records", line: /^\w+ host\.plugins\S* is undefined/ },
  {
    why: 'upstream leaves them open to all when a volume is made first',
    line: /^\w+ host\.(\.|volumes) is "directory 750 0:0", not "directory 755/,
  },
  {
    why: 'volumes in memory are links into one tmpfs',
    line: /^\w+ host\.volumes\/kubernetes.io~(secret|projected)\/.* is ("link to \/data\/kubelet-memory|undefined)/,
  },
  {
    why: "a subPath is pinned under the volume's name in the pod",
    line: /^local host\.volume-subpaths\/(pv-)?directory/,
  },
  {
    why: 'a read-only claim is read-only in containers alone, so that a missing subPath can be made',
    line: /^local host\.\S+\/pv-read-only is "(.*) rw", not "\1 ro"$/,
  },
  {
    why: "a driver's block volume is staged and published where its others are",
    line: /^\w+ host\.(volumes\S+\/pv-csi-raw\S* is .*, not undefined|volumeDevices\S+ is "link to \.\.\/\.\.\/volumes\/kubernetes.io~csi\/pv-csi-raw\/mount")|^driver\.\w+ csi-raw for \w+\.\w+Path is "/,
  },
  {
    why: "a restarted kubelet does not apply fsGroup again to a driver's volume, whose modes are the workload's",
    title: /^(killed|crashed again|deleted)$/,
    line: /inline\S* is "(directory 700|file 600) 0:2000|csi-shared\S* is "(.*):3000(.*)", not "\2:2000\3"$/,
  },
];

/** Undefined: the difference is not known. */
export const reasonFor = (title: string, line: string): KnownDifference | undefined =>
  knownDifferences.find((known) => known.line.test(line) && (known.title?.test(title) ?? true));

/** A restarted kubelet leaves a crashed container down while its ConfigMap is missing. Balsa must start it with the files that it had. */
export function expected(recorded: Observations): Observations {
  const last = recorded.get('crashed again')!;
  const restarted = {
    'sources status': last['scratch status'],
    'sources logs': last['scratch logs'],
    'sources container': recorded.get('crashed')!['sources container'],
  };
  return new Map(recorded).set('crashed again', { ...last, ...restarted });
}
