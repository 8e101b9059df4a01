// The state machine of volume operations, as data. The leader reads it to take an operation from
// step to step, a node to check that it may run a job, and the scheduler and the kubelet to keep
// new pods waiting. docs/internals/volumes.md shows how those parts work together.
//
// These invariants hold:
// - Every step can be repeated, so the next leader goes on from the step that the volume names.
// - Until `Commit`, the old files are the valid ones, and a failure leads to `Undo`.
// - `Commit` is one write, which gives the PersistentVolume its new node, path and generation. So
//   the PersistentVolume is never absent, and its claim is never `Lost`.
// - The old files are removed only in `CleanUp`, after the target has checked the new ones. Those
//   that a restore replaces go into the trash.
// - From `Stop` until the commit, new pods wait, so nothing writes to files that are about to be
//   replaced.
//
// A job's error fails its step. A silent node or a disruption budget fails it only after
// `timeoutMs`. A failed move keeps its unfinished copy as a `Leftover`, unless the source confirms
// that it still has the volume. A recovery, which is a restore of lost files, replaces no
// directory, and fails if the source answers and has the volume.

/** The steps of each type of operation. A step that succeeds leads to the next, and the last ends the operation. */
export const stepsOf = {
  Backup: ['BackUp'],
  Restore: ['Fill', 'Stop', 'Install', 'Commit', 'CleanUp'],
  Clone: ['Fill', 'Install', 'Commit', 'CleanUp'],
  /** Fills a new volume with the files of another cluster's volume, which balsactl sends. */
  Import: ['Fill', 'Install', 'Commit', 'CleanUp'],
  Move: ['Fill', 'Filled', 'Stop', 'Sync', 'Install', 'Commit', 'CleanUp'],
  /** Copies the files into an image file on the same node, which makes the volume file-backed. */
  Convert: ['Fill', 'Filled', 'Stop', 'Sync', 'Install', 'Commit', 'CleanUp'],
  /** A copy on another node, the target, becomes the volume. */
  Adopt: ['Stop', 'Install', 'Commit', 'CleanUp'],
  /** A copy on another node, the source, is deleted. */
  Discard: ['Discard'],
} as const;

export type OperationType = keyof typeof stepsOf;
export type OperationStep = (typeof stepsOf)[OperationType][number] | 'Undo';

/** The kinds of volume that steps treat differently. */
export type VolumeCase =
  /** The operation gives a new volume its first files. */
  | 'newVolume'
  /** The operation replaces a volume's files where they are. */
  | 'inPlace'
  /** A backup that stops the volume's pods. */
  | 'stopsPods'
  | 'other';

export interface StepRule {
  /** Precondition: the step fails if the claim has been deleted. */
  readonly needsClaim: boolean;
  /** The jobs that a node may run during the step, each with the role that the node must have in the operation. */
  readonly jobs: Readonly<Record<string, 'source' | 'target'>>;
  /** The cases in which new pods wait during the step. */
  readonly holdsPods: readonly VolumeCase[];
  /** The write that ends the step also gives the PersistentVolume the target's node, path and generation. */
  readonly commits?: true;
  /**
   * If the step fails, `Undo` sends the operation to the step `Undo`, and `End` ends it with a note that files may be
   * left behind.
   */
  readonly onFailure: 'Undo' | 'End';
  /** The cases in which the step is repeated until it succeeds or the claim is deleted, because no other files are usable. */
  readonly neverFails: readonly VolumeCase[];
  /** How long the step is retried after transient errors. It is short where pods are down meanwhile. */
  readonly timeoutMs: number;
  /** Whether a user can send the operation to `Undo`. */
  readonly isCancellable: boolean;
  /**
   * Whether the step continues after the cluster was restored from a snapshot, or reset. Pods may have written newer
   * files since the snapshot, so a step may continue only if it deletes nothing but files that are still marked on disk
   * as this operation's. In any other step, the operation goes to `Undo`.
   */
  readonly survivesRestore: boolean;
}

const always: readonly VolumeCase[] = ['newVolume', 'inPlace', 'stopsPods', 'other'];
const [shortMs, longMs] = [120_000, 600_000];

/** Until `Commit` the volume's old files are the valid ones, so `Undo` removes the new files and puts the old ones back. */
const undoable = {
  needsClaim: true,
  holdsPods: ['newVolume', 'stopsPods'],
  onFailure: 'Undo',
  neverFails: ['newVolume'],
  timeoutMs: shortMs,
  isCancellable: true,
  survivesRestore: false,
} as const;

/** These steps only tidy up. */
const final = { needsClaim: false, onFailure: 'End', isCancellable: false, survivesRestore: true } as const;

export const stepTable = {
  /** restic reads the volume. A backup's target is its source, so the target's job `undo` ends restic. */
  BackUp: { ...undoable, jobs: { 'find-missed-paths': 'source', 'back-up': 'target' }, survivesRestore: true },
  /** The new files are gathered beside the volume's path on the target, and synced. */
  Fill: {
    ...undoable,
    jobs: {
      'survey-source': 'source',
      'survey-target': 'target',
      send: 'source',
      receive: 'target',
      'copy-locally': 'target',
      restore: 'target',
      'restore-from-trash': 'target',
      'fill-with-nothing': 'target',
    },
    timeoutMs: longMs,
  },
  /** Waits for the other volumes of the pods. */
  Filled: { ...undoable, jobs: {} },
  /** The pods are evicted, and the source node writes a fence file, which keeps it from starting pods on the volume. */
  Stop: { ...undoable, jobs: { 'confirm-loss': 'source', fence: 'source' }, holdsPods: always },
  /** The changes since `Fill` are copied. */
  Sync: {
    ...undoable,
    jobs: { 'survey-source': 'source', send: 'source', receive: 'target', 'copy-locally': 'target' },
    holdsPods: always,
  },
  /** The new files are renamed to the volume's path, and get the next generation. */
  Install: { ...undoable, jobs: { install: 'target', 'adopt-copy': 'target' }, holdsPods: always },
  /**
   * Waits for the other volumes of the pods, and then points the PersistentVolume at the new files. The step has no
   * timeout, because another volume of the group may have committed already.
   */
  Commit: {
    ...undoable,
    jobs: {},
    timeoutMs: Number.POSITIVE_INFINITY,
    holdsPods: always,
    commits: true,
    isCancellable: false,
    survivesRestore: true,
  },
  /** The target checks the new files. Then the old files are removed. */
  CleanUp: {
    ...final,
    jobs: { finish: 'target', 'remove-source': 'source' },
    holdsPods: [],
    neverFails: [],
    timeoutMs: longMs,
  },
  /** A second copy is deleted, once the target has shown that it has the volume. */
  Discard: { ...undoable, jobs: { identify: 'target', 'discard-copy': 'source' } },
  /**
   * Reverts a failed operation. For a restore in place, new pods wait and the step is repeated until it succeeds,
   * because the volume's directory may hold either the old files or the new ones until then.
   */
  Undo: {
    ...final,
    jobs: { 'check-source': 'source', undo: 'target' },
    holdsPods: ['newVolume', 'inPlace'],
    neverFails: ['inPlace'],
    timeoutMs: shortMs,
  },
} as const satisfies Record<OperationStep, StepRule>;

export type JobName = { [step in OperationStep]: keyof (typeof stepTable)[step]['jobs'] }[OperationStep];

export const ruleOf = ({ step }: { readonly step: OperationStep }): StepRule => stepTable[step];

/** Undefined after an operation's last step. */
export function nextStepOf({
  type,
  step,
}: {
  readonly type: OperationType;
  readonly step: OperationStep;
}): OperationStep | undefined {
  const steps: readonly OperationStep[] = stepsOf[type];
  return step === 'Undo' ? undefined : steps[steps.indexOf(step) + 1];
}

/** A job has the same role in all its steps. Undefined for an unknown job. */
export const roleOf = (job: string): 'source' | 'target' | undefined =>
  Object.values<StepRule>(stepTable).find(({ jobs }) => Object.hasOwn(jobs, job))?.jobs[job];
