// What will break on one host. Each function is the `warning` of a component, and is given what that component knows.

import { overdueAt, type Validity } from '../../apimachinery/balsa/certificate-expiry.ts';
import type { FillingDisk } from '../../apimachinery/balsa/low-space.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { ComponentProblem } from '../../lib/components/component.ts';
import { isOlder } from '../../lib/is-older.ts';

/** The first release without the open advisories of docs/reference/advisories.md. */
export const fixedNodejs = '26.13.1';

export function nodejsWarning(version: string): ComponentProblem | undefined {
  if (!isOlder(version, fixedNodejs)) return undefined;
  return {
    kind: 'NodejsAdvisories',
    cause: `Node.js ${version} has open advisories that need no credentials; ${fixedNodejs} has the fixes`,
  };
}

export function diskWarning(disks: readonly FillingDisk[]): ComponentProblem | undefined {
  const causes = disks.map(
    ({ path, lacksInodes, evictsPods }) =>
      `the disk of ${path} has ${lacksInodes ? 'few inodes' : 'little space'} left${evictsPods ? ', and pods are evicted before it is full' : ''}`,
  );
  return causes.length === 0 ? undefined : { kind: 'DiskFilling', cause: causes.join('; ') };
}

/** `certificates`: by the name of the file. */
export function certificateWarning(
  certificates: ReadonlyMap<string, Validity>,
  now: number,
): ComponentProblem | undefined {
  const [first, ...others] = [...certificates]
    .filter(([, validity]) => now > overdueAt(validity))
    .sort(([, a], [, b]) => a.notAfter - b.notAfter);
  if (first === undefined) return undefined;
  const [file, { notAfter }] = first;
  const more = others.length > 0 ? `, and ${others.length} more end soon` : '';
  const cause = `${file} ${now > notAfter ? 'expired' : 'expires'} on ${formatTime(new Date(notAfter))}${more}`;
  return { kind: 'CertificateEnding', cause };
}

export function snapshotWarning(areOnOneDisk: boolean, areExposed: boolean): ComponentProblem | undefined {
  if (areExposed)
    return {
      kind: 'SnapshotsNotEncrypted',
      cause: "the cluster has no password for them, so whoever reads their bucket or directory has the cluster's keys",
    };

  const cause = "the only server's snapshots are on the disk of its store, and would be lost with it";
  return areOnOneDisk ? { kind: 'SnapshotsOnOneDisk', cause } : undefined;
}
