import { diagnosisOf } from '../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import { isConditionTrue } from '../../../daemon/apimachinery/conditions.ts';
import { statusesOf } from '../../../daemon/apimachinery/pod-containers.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { type Case, rated, type Step } from '../explanation.ts';
import { messagePatterns } from '../message-patterns.ts';
import type { Check } from '../walk.ts';
import { diagnosisText, remedyStep } from './diagnosis.ts';
import { withNfsService } from './node-clients.ts';

export const nodeLogStep = ({ metadata, spec }: Pod): Step => ({
  next: `on node ${spec.nodeName}, search journalctl -u balsad for ${metadata.name}, and check the runtime and the mounts with`,
  command: 'balsactl doctor',
});

/** Failures that keep the kubelet from starting any container, by the reason of its event. */
const setUpFailures: Readonly<Record<string, readonly [Case, string]>> = {
  FailedMount: ['MountFailed', 'a volume cannot be mounted'],
  FailedMapVolume: ['MountFailed', 'a block volume cannot be mapped'],
  FailedAttachVolume: ['MountFailed', 'a volume cannot be attached'],
  FailedCreatePodSandBox: ['SandboxFailed', 'its sandbox cannot be created'],
  NetworkNotReady: ['SandboxFailed', "its node's network is not ready"],
  FailedPrepareDynamicResources: ['SandboxFailed', 'its devices cannot be prepared'],
};

export const isBeingSetUp = (pod: Pod): boolean =>
  statusesOf(pod).every(({ state }) => /^(ContainerCreating|PodInitializing)$/.test(state?.waiting?.reason ?? ''));

const multiAttach = 'stop the pod that has the volume on the other node; give a Deployment the strategy Recreate';

/** The driver's own controller attaches a volume, so the node's log has nothing on it. */
const attachStep = (message: string): Step => ({
  next: messagePatterns.multiAttach.test(message)
    ? multiAttach
    : "read the logs of the volume's CSI driver and of its attacher",
});

export const setUpFailed: Check<Pod> = (pod, walk) => {
  if (!isBeingSetUp(pod) || isConditionTrue(pod.status?.conditions, 'PodReadyToStartContainers')) return undefined;
  // A later step, such as a pull, shows that the failure is over.
  const event = walk.facts.events(pod).find(({ reason = '' }) => own(setUpFailures, reason) || /^Pull/.test(reason));
  const diagnosis = diagnosisOf(pod, 'SetUpFailed');
  const step = diagnosis?.field.startsWith('spec.volumes') ? 'FailedMount' : 'FailedCreatePodSandBox';
  const [id, what] = own(setUpFailures, diagnosis?.field ? step : (event?.reason ?? '')) ?? [];
  if (id === undefined) return undefined;
  const summary = `${what} on node ${pod.spec.nodeName}`;
  const found = { ...rated(id), summary, evidence: [event?.message ?? ''] };
  if (diagnosis) {
    const failure = {
      ...found,
      summary: `${summary} ${diagnosisText(diagnosis, pod)}`,
      ...remedyStep(diagnosis, pod, walk),
    };
    return withNfsService(failure, diagnosis.field, pod, walk);
  }
  return { ...found, ...(event?.reason === 'FailedAttachVolume' ? attachStep(event.message ?? '') : nodeLogStep(pod)) };
};
