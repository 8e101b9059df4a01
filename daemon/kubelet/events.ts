import { diagnosisEventReason } from '../apimachinery/balsa/pod-diagnosis.ts';
import type { Container, ObjectReference, PersistentVolumeClaim, Pod } from '../apimachinery/types/core-v1.ts';
import type { EventRecorder, EventType } from '../client/event-recorder.ts';
import { reportingLongWait, waitingReason } from '../client/wait-events.ts';

/** Where the kubelet reports what happens to pods and to its node. Never throws: an event that is lost is logged. */
export interface KubeletEvents {
  pod(pod: Pod, type: EventType, reason: string, message: string): void;
  /** About one container: the event's object carries its `fieldPath`. */
  container(pod: Pod, container: Pick<Container, 'name'>, type: EventType, reason: string, message: string): void;
  claim(claim: PersistentVolumeClaim, type: EventType, reason: string, message: string): void;
  node(type: EventType, reason: string, message: string): void;
  /** Later events about the node carry this uid. */
  setNodeUid?(uid: string): void;
}

/** `spec.containers{web}`, by the list that the container is in. */
function containerFieldPath(pod: Pod, name: string): string {
  const lists = ['containers', 'initContainers', 'ephemeralContainers'] as const;
  const list = lists.find((one) => pod.spec?.[one]?.some((container) => container.name === name));
  return list === undefined ? '' : `spec.${list}{${name}}`;
}

function podReference(pod: Pod, fieldPath?: string): ObjectReference {
  const { name = '', namespace = '', uid = '', resourceVersion } = pod.metadata ?? {};
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    name,
    namespace,
    uid,
    ...(resourceVersion === undefined ? {} : { resourceVersion }),
    ...(fieldPath === undefined || fieldPath === '' ? {} : { fieldPath }),
  };
}

/** `diagnoses` has a rate limit of its own, which the repeated failures of a pod do not use up. */
export function createKubeletEvents(recorder: EventRecorder, nodeName: string, diagnoses = recorder): KubeletEvents {
  const recorderOf = (reason: string): EventRecorder => (reason === diagnosisEventReason ? diagnoses : recorder);
  // Until the node has registered, its name stands in for the uid. `kubectl describe` looks for both.
  let node: ObjectReference = { apiVersion: 'v1', kind: 'Node', name: nodeName, uid: nodeName };
  return {
    pod: (pod, type, reason, message) => recorderOf(reason).event(podReference(pod), type, reason, message),
    container: (pod, { name }, type, reason, message) =>
      recorderOf(reason).event(podReference(pod, containerFieldPath(pod, name)), type, reason, message),
    claim: (claim, type, reason, message) =>
      recorder.event({ ...claim, apiVersion: 'v1', kind: 'PersistentVolumeClaim' }, type, reason, message),
    node: (type, reason, message) => recorder.event(node, type, reason, message),
    setNodeUid(uid) {
      node = { ...node, uid };
    },
  };
}

/** Runs a step of a pod's start. If that takes long, the pod gets the event `Waiting for <what>`. */
export const waitFor = <T>(
  events: Pick<KubeletEvents, 'pod'>,
  pod: Pod,
  what: string,
  step: (endWait: () => void) => Promise<T>,
): Promise<T> => reportingLongWait(() => events.pod(pod, 'Normal', waitingReason, `Waiting for ${what}`), step);
