// Whose memory limit a container has hit, and what holds that memory.
import type { Diagnosis } from '../../../apimachinery/balsa/pod-diagnosis.ts';
import { unitsOf } from '../../../apimachinery/quantity.ts';
import type { Container } from '../../../apimachinery/types/core-v1.ts';
import { minStartBytes } from '../memory-limit.ts';
import type { MemoryReading } from './cgroup-readings.ts';
import { isInMemory, type MeasuredPlace, sizeText } from './space.ts';

export interface MemoryFacts {
  readonly container: Container;
  /** The pod's cgroup, which outlives its containers. */
  readonly pod: MemoryReading;
  /** The container's cgroup, while the container runs. */
  readonly own: MemoryReading | undefined;
  /** The files in memory at the look before: the pod's, and those charged to this run. Undefined if there was no look. */
  readonly before: { readonly podFiles: number; readonly ownFiles: number } | undefined;
  readonly places: readonly MeasuredPlace[];
}

const heldBytes = ({ ofProcesses, ofFiles, ofKernel }: MemoryReading): number => ofProcesses + ofFiles + ofKernel;

/** The container's limit, or else the pod's. 0: none. */
function limitOf({ container, pod }: MemoryFacts): { readonly bytes: number; readonly field: string } {
  const own = unitsOf(container.resources?.limits?.['memory']);
  const isOfPod = own === 0 && pod.limit > 0;
  return { bytes: own || pod.limit, field: `${isOfPod ? 'spec.' : ''}resources.limits.memory` };
}

/** Whether the kernel shows that the container has stayed below its limit, so that the node's own OOM killer has chosen it. */
function wasBelowLimit(facts: MemoryFacts): boolean {
  const { bytes } = limitOf(facts);
  const { peak } = facts.own ?? facts.pod;
  if (bytes === 0 || facts.pod.ooms === 0) return true;
  // Earlier runs' files may have brought the pod to its limit, and the container not to its own.
  const hasPodHitLimit = facts.pod.limit > 0 && facts.pod.peak >= 0.9 * facts.pod.limit;
  return peak > 0 && peak < 0.9 * bytes && !hasPodHitLimit;
}

// A file in memory is charged to the container that wrote it, and to the pod. When that container ends, the file stays
// charged to the pod, and the next container starts with a clean account. So files explain a kill in two ways: the killed
// container has written them, or they leave it less of the pod's limit than its own limit promises. Files that do neither,
// such as those of a sidecar with a limit of its own, are not blamed.
function areFilesToBlame(facts: MemoryFacts): boolean {
  const { pod, own, before, places } = facts;
  const notableBytes = limitOf(facts).bytes / 4;
  const mayWrite = places.some((place) => isInMemory(place) && place.isWritten);
  const written = own?.ofFiles ?? (before && mayWrite ? before.ownFiles + pod.ofFiles - before.podFiles : 0);
  const room = pod.limit - heldBytes(pod) + (own ? heldBytes(own) : 0);
  const isSqueezed = pod.limit > 0 && pod.ofFiles >= notableBytes && room <= 3 * notableBytes;
  return written >= notableBytes || isSqueezed;
}

function heldByFiles(facts: MemoryFacts): Diagnosis {
  const { pod, places } = facts;
  const { bytes, field } = limitOf(facts);
  const [largest] = places.filter(isInMemory).sort((a, b) => b.usedBytes - a.usedBytes);
  const limit = `the memory limit of ${sizeText(bytes)}`;
  if (largest === undefined || largest.usedBytes < pod.ofFiles / 2)
    return {
      reason: 'MemoryHeldByFiles',
      field,
      finding: `shared memory and files in memory hold ${sizeText(pod.ofFiles)}, which counts against ${limit}`,
      remedy: 'raise the memory limit, or make the program share less memory',
    };

  const isVolume = largest.kind === 'memory';
  const title = isVolume ? `${largest.title}, an emptyDir in memory,` : largest.title;
  const remedy = isVolume ? 'put the volume on disk by removing its medium' : 'make the program delete its files there';
  return {
    reason: 'MemoryHeldByFiles',
    field: isVolume ? `${largest.field}.medium` : field,
    finding: `the files in ${title} hold ${sizeText(largest.usedBytes)}, which counts against ${limit}, and no restart of the container frees it`,
    remedy: `${remedy}, or raise the memory limit`,
  };
}

function heldByKernel(facts: MemoryFacts): Diagnosis | undefined {
  const { bytes, field } = limitOf(facts);
  const { ofKernel } = facts.own ?? facts.pod;
  // What remains after a container's end may be the other containers'. It matters only if it leaves too little.
  const matters =
    facts.own !== undefined || (facts.pod.limit > 0 && facts.pod.limit - heldBytes(facts.pod) < bytes / 2);
  if (ofKernel < bytes / 2 || !matters) return undefined;
  return {
    reason: 'MemoryHeldByKernel',
    field,
    finding: `the kernel holds ${sizeText(ofKernel)} for the pod, which counts against the memory limit of ${sizeText(bytes)}`,
    remedy: 'look for a leak of sockets, pipes, threads or small files in memory, or raise the memory limit',
  };
}

/** For a container of which the OOM killer has ended a process. */
export function diagnoseOomKill(facts: MemoryFacts): Diagnosis {
  if (wasBelowLimit(facts))
    return {
      reason: 'NodeOutOfMemory',
      field: 'resources.requests.memory',
      finding: 'the node ran out of memory, and the container had reached no limit of its own',
      remedy: "set resources.requests.memory to what the program needs, and limit the memory of the node's other pods",
    };
  if (areFilesToBlame(facts)) return heldByFiles(facts);

  const { bytes, field } = limitOf(facts);
  return (
    heldByKernel(facts) ?? {
      reason: 'MemoryLimitReached',
      field,
      finding: `its processes have used up the memory limit of ${sizeText(bytes)}`,
      remedy: 'raise resources.limits.memory, or make the program use less',
    }
  );
}

/** For a container that was killed or refused without a word of the OOM killer: what remains in the pod leaves no room to start. */
export function diagnoseNoRoom(facts: MemoryFacts): Diagnosis | undefined {
  const { pod } = facts;
  if (pod.limit === 0 || pod.limit - heldBytes(pod) >= minStartBytes) return undefined;
  return areFilesToBlame(facts) ? heldByFiles(facts) : heldByKernel(facts);
}
