import {
  type Diagnosis,
  type DiagnosisTopic,
  diagnosisEventReason,
  diagnosisMessage,
  diagnosisType,
  isDiagnosis,
  partsCondition,
  partsOf,
} from '../../apimachinery/balsa/pod-diagnosis.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Pod, PodCondition } from '../../apimachinery/types/core-v1.ts';
import type { KubeletEvents } from '../events.ts';

/** While a failure repeats, its event is written again well before it expires. */
const eventRefreshMs = 15 * 60_000;
/** A probe also fails in a sound start, and has its own event. So have a rejection and an eviction. */
const topicsWithEvent: readonly DiagnosisTopic[] = ['StartFailed', 'KilledByProbe', 'LimitReached', 'SetUpFailed'];

interface Entry {
  readonly condition: PodCondition;
  readonly parts: Omit<Diagnosis, 'reason'> | undefined;
  readonly eventAt: number;
}

/** The diagnoses of one pod, as the conditions of its status. They outlive the kubelet there. */
export class PodDiagnoses {
  readonly #entries: Map<string, Entry>;

  constructor(pod: Pod) {
    // The condition with the parts has no reason.
    const conditions = pod.status?.conditions?.filter((one) => isDiagnosis(one) && one.reason) ?? [];
    this.#entries = new Map(
      conditions.map((one) => [one.type, { condition: one, parts: partsOf(pod, one), eventAt: 0 }]),
    );
  }

  get conditions(): PodCondition[] {
    const entries = [...this.#entries.values()];
    const parts = entries.flatMap(({ parts }) => parts ?? []);
    return [...entries.map(({ condition }) => condition), ...(parts.length > 0 ? [partsCondition(parts)] : [])];
  }

  /** When a diagnosis was made, in whole seconds since 1970; undefined if there is none. */
  secondOf(topic: DiagnosisTopic, container?: string): number | undefined {
    const time = this.#entries.get(diagnosisType(topic, container))?.condition.lastTransitionTime;
    return time ? Date.parse(time) / 1000 : undefined;
  }

  clear(topic: DiagnosisTopic, container?: string): void {
    this.#entries.delete(diagnosisType(topic, container));
  }

  /** Without a diagnosis, the failure is one that the kubelet cannot explain, and the earlier diagnosis goes. `atMs` sets its time. */
  set(
    events: KubeletEvents,
    pod: Pod,
    topic: DiagnosisTopic,
    diagnosis: Diagnosis | undefined,
    name?: string,
    atMs?: number,
  ): void {
    if (diagnosis === undefined) {
      this.clear(topic, name);
      return;
    }
    const type = diagnosisType(topic, name);
    const { reason } = diagnosis;
    const message = diagnosisMessage(diagnosis);
    const before = this.#entries.get(type);
    const same = before?.condition.reason === reason && before.condition.message === message ? before : undefined;
    let eventAt = same?.eventAt ?? 0;
    if (topicsWithEvent.includes(topic) && Date.now() - eventAt > eventRefreshMs) {
      eventAt = Date.now();
      const text = `${reason}: ${message.replace('\n', ' Next: ')}`.replace(/(?<!\?) Next: /, '. Next: ');
      if (name === undefined) events.pod(pod, 'Warning', diagnosisEventReason, text);
      else events.container(pod, { name }, 'Warning', diagnosisEventReason, text);
    }
    const since = topic === 'KilledByProbe' ? undefined : same?.condition.lastTransitionTime;
    const lastTransitionTime = atMs === undefined ? (since ?? formatTime()) : formatTime(new Date(atMs));
    const condition = { type, status: 'True', lastTransitionTime, reason, message };
    this.#entries.set(type, { condition, parts: diagnosis, eventAt });
  }
}
