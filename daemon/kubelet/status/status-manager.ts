import { isTooLate } from '../../apimachinery/api-error.ts';
import { isDiagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { isHealthCondition } from '../../apimachinery/balsa/pod-health-conditions.ts';
import { isPodTerminal } from '../../apimachinery/conditions.ts';
import type { Pod, PodStatus } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Logger } from '../../lib/logger.ts';
import { guarded } from '../../lib/uncaught-errors.ts';
import { BackOff } from '../back-off.ts';
import { uidOf } from '../container/labels.ts';
import { isMirror } from '../static-pods/manifest.ts';
import { resizeConditions } from './conditions.ts';

interface Entry {
  pod: Pod;
  status: PodStatus;
  /** The status the API is known to hold, as text; undefined before the first write. */
  written: string | undefined;
  /** The last write failed, and may have been stored all the same. */
  inDoubt: boolean;
  /** Uid of the object that holds it. */
  object: string | undefined;
  writing: Promise<void> | undefined;
  retry: NodeJS.Timeout | undefined;
  /** The status as the API stored it at the last write. */
  stored?: PodStatus | undefined;
  storedVersion?: number;
  reconcile?: NodeJS.Timeout;
}

/** Lets the watch catch up with our own writes, and limits the rate of writes while another writer disagrees. */
const reconcileDelayMs = 2000;

/** The fields of a pod's status that are the kubelet's; the scheduler and the claims controller write others. */
const ownFields = [
  'observedGeneration',
  'phase',
  'reason',
  'message',
  'hostIP',
  'hostIPs',
  'podIP',
  'podIPs',
  'startTime',
  'initContainerStatuses',
  'containerStatuses',
  'ephemeralContainerStatuses',
  'qosClass',
] as const satisfies readonly (keyof PodStatus)[];

/** A strategic merge patch that makes the API's status ours, and leaves alone what others write (other conditions). */
export function statusPatch(uid: string, before: PodStatus | undefined, status: PodStatus): object {
  const gone = ownFields.filter((key) => before?.[key] !== undefined && status[key] === undefined);
  const replaced = (list: readonly object[]): object[] => [{ $patch: 'replace' }, ...list];
  return {
    metadata: { uid },
    status: {
      ...Object.fromEntries(gone.map((key) => [key, null])),
      ...status,
      conditions: [
        ...withRemovals(before?.conditions, status.conditions),
        ...overdue(before, status).map((type) => ({ $patch: 'delete', type })),
      ],
      // Lists that merge by key would otherwise keep addresses the pod no longer has.
      ...(status.podIPs === undefined ? {} : { podIPs: replaced(status.podIPs) }),
      ...(status.hostIPs === undefined ? {} : { hostIPs: replaced(status.hostIPs) }),
    },
  };
}

/** Conditions of ours that hold no more, and are there only while they do. */
function overdue(before: PodStatus | undefined, { conditions }: PodStatus): string[] {
  return (before?.conditions ?? [])
    .filter((one) => isDiagnosis(one) || isHealthCondition(one) || resizeConditions.some((type) => type === one.type))
    .map(({ type }) => type)
    .filter((type) => !conditions?.some((one) => one.type === type));
}

/** Conditions merge field by field: one that no longer has a reason must say so. */
function withRemovals<C extends { type: string; reason?: string; message?: string }>(
  before: readonly C[] | undefined,
  conditions: readonly C[] | undefined,
): object[] {
  return (conditions ?? []).map((condition) => {
    const old = before?.find(({ type }) => type === condition.type);
    return {
      ...(old?.reason === undefined ? {} : { reason: null }),
      ...(old?.message === undefined ? {} : { message: null }),
      ...condition,
    };
  });
}

/** Writes pods' statuses to the API: the latest only, one request per pod at a time, and none when nothing changed. */
export class StatusManager {
  readonly #client: ApiClient;
  readonly #logger: Logger;
  readonly #objectOf: (pod: Pod) => Pod | undefined;
  readonly #entries = new Map<string, Entry>();
  readonly #backOff = new BackOff(500, 30_000);
  #stopped = false;

  /** `objectOf`: the object that has a pod's status, if that is another; undefined while there is none. */
  constructor(client: ApiClient, logger: Logger, objectOf: (pod: Pod) => Pod | undefined = (pod) => pod) {
    this.#client = client;
    this.#logger = logger;
    this.#objectOf = objectOf;
  }

  /** The newest status of a pod, written or not. */
  current(uid: string): PodStatus | undefined {
    return this.#entries.get(uid)?.status;
  }

  /** With `delayMs`, the write may wait that long for a newer status to replace it. */
  set(pod: Pod, status: PodStatus, delayMs = 0): void {
    const uid = uidOf(pod);
    const entry = this.#entries.get(uid);
    if (entry === undefined) {
      this.#entries.set(uid, {
        pod,
        status,
        written: undefined,
        inDoubt: false,
        object: undefined,
        writing: undefined,
        retry: undefined,
      });
    } else {
      entry.pod = pod;
      entry.status = status;
    }
    const write = (): void => this.#write(uid);
    if (delayMs === 0) write();
    else setTimeout(guarded(this.#logger, write), delayMs).unref();
  }

  /** Takes a pod from the watch. A status that another has changed, as the node controller does while a node is away, is written again. */
  observe(pod: Pod): void {
    const entry = isMirror(pod)
      ? [...this.#entries.values()].find((one) => this.#objectOf(one.pod)?.metadata.uid === pod.metadata.uid)
      : this.#entries.get(uidOf(pod));
    if (entry === undefined) return;
    clearTimeout(entry.reconcile);
    // A pod that only another client calls ended still runs, and gets its phase back unless it is being deleted.
    const isEnding = pod.metadata.deletionTimestamp !== undefined || isPodTerminal({ ...pod, status: entry.status });
    if (isPodTerminal(pod) && isEnding) return;
    const { stored } = entry;
    const reconcile = (): void => {
      // A write that fails is repeated anyway.
      if (entry.written === undefined || entry.stored === undefined) return;
      // The watch has brought our own last write, so there is nothing to compare.
      if (Number(pod.metadata.resourceVersion) === entry.storedVersion) return;
      // The watch has yet to bring a write that we have made since.
      if (entry.stored !== stored && Number(pod.metadata.resourceVersion) < (entry.storedVersion ?? 0)) return;
      const conditions = entry.stored.conditions?.filter(({ type }) =>
        entry.status.conditions?.some((own) => own.type === type),
      );
      if (holds(pod.status, { ...entry.stored, conditions })) return;
      entry.written = undefined;
      entry.inDoubt = true;
      this.#write(uidOf(entry.pod));
    };
    entry.reconcile = setTimeout(
      guarded(this.#logger, async () => {
        await entry.writing;
        reconcile();
      }),
      reconcileDelayMs,
    ).unref();
  }

  /**
   * A static pod's status is stored on its mirror pod. A new or recreated
   * mirror pod lacks that status, so it is written again.
   */
  onMirrorPodChanged(uid: string): void {
    const entry = this.#entries.get(uid);
    const object = entry === undefined ? undefined : this.#objectOf(entry.pod);
    if (entry === undefined || object?.metadata.uid === entry.object) return;
    entry.object = object?.metadata.uid;
    entry.written = undefined;
    this.#write(uid);
  }

  /** Resolves once what was set last has been written, or the pod is gone from the API. */
  async flush(uid: string): Promise<void> {
    for (;;) {
      const entry = this.#entries.get(uid);
      if (entry === undefined || this.#stopped) return;
      if (entry.writing === undefined && entry.written === JSON.stringify(entry.status)) return;
      await (entry.writing ?? new Promise((resolve) => setTimeout(resolve, 50)));
    }
  }

  forget(uid: string): void {
    clearTimeout(this.#entries.get(uid)?.retry);
    clearTimeout(this.#entries.get(uid)?.reconcile);
    this.#entries.delete(uid);
    this.#backOff.forget(uid);
  }

  stop(): void {
    this.#stopped = true;
    for (const { retry } of this.#entries.values()) clearTimeout(retry);
  }

  #write(uid: string): void {
    const entry = this.#entries.get(uid);
    if (entry === undefined || entry.writing !== undefined || this.#stopped) return;
    const { status } = entry;
    const pod = this.#objectOf(entry.pod);
    if (pod === undefined) return;
    const text = JSON.stringify(status);
    if (entry.written === text) return;
    // After a restart, what the API already holds need not be written again.
    if (entry.written === undefined && !entry.inDoubt && holds(pod.status, status)) {
      entry.stored = pod.status;
      entry.written = text;
      return;
    }
    clearTimeout(entry.retry);
    const { namespace = '', name = '' } = pod.metadata ?? {};
    const { object } = entry;
    entry.writing = this.#patch(entry, pod, status)
      .then(
        (result) => {
          entry.stored = result.status;
          entry.storedVersion = Number(result.metadata.resourceVersion);
          if (entry.object === object) entry.written = text;
          entry.inDoubt = false;
          this.#backOff.forget(uid);
        },
        (error: unknown) => {
          // Gone, or replaced by another pod of that name: nobody is left to tell.
          if (isTooLate(error)) {
            entry.written = text;
            return;
          }
          entry.written = undefined;
          entry.inDoubt = true;
          this.#logger.warn({ err: error, namespace, name }, 'cannot write the status of a pod');
          this.#backOff.next(uid);
          entry.retry = setTimeout(
            guarded(this.#logger, () => this.#write(uid)),
            this.#backOff.remainingSinceFailure(uid),
          );
          entry.retry.unref();
        },
      )
      .then(() => {
        entry.writing = undefined;
        if (entry.retry === undefined || entry.written === text) this.#write(uid);
      });
  }

  async #patch({ written, inDoubt }: Entry, pod: Pod, status: PodStatus): Promise<Pod> {
    const { namespace = '', name = '' } = pod.metadata ?? {};
    const send = (patch: object): Promise<Pod> =>
      this.#client.patch(pods, { namespace, name }, patch, { type: 'strategic', subresource: 'status' });
    // An empty patch reads the pod. A node's get of a deleted pod would be Forbidden instead of NotFound.
    const stored = inDoubt ? await send({ metadata: { uid: uidOf(pod) } }) : pod;
    const before = written === undefined ? stored.status : (JSON.parse(written) as PodStatus);
    return send(statusPatch(uidOf(pod), before, status));
  }
}

/** Whether the API's status says all that `status` says. */
function holds(stored: PodStatus | undefined, status: PodStatus): boolean {
  if (stored === undefined) return false;
  const { conditions: storedConditions = [] } = stored;
  const { conditions = [] } = status;
  const same = (a: unknown, b: unknown): boolean => canonical(a) === canonical(b);
  if (!ownFields.every((key) => same(status[key], stored[key]))) return false;
  if (overdue(stored, status).length > 0) return false;
  return conditions.every((condition) => storedConditions.some((one) => same(one, condition)));
}

/** Text that is the same for objects that differ only in key order, and in what the API leaves out or fills in: empty and zero values. */
function canonical(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonical).join()}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? '';
  const entries = Object.entries(value)
    .map(([key, one]) => [key, one ? canonical(one) : ''] as const)
    .filter(([, text]) => !['', '{}', '[]'].includes(text))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, text]) => `${JSON.stringify(key)}:${text}`);
  return `{${entries.join()}}`;
}
