// The kubelet's part for a held pod: see daemon/apimachinery/balsa/successors.ts.
import { waitingForOldPod } from '../../apimachinery/balsa/successors.ts';
import type { Container, Volume } from '../../apimachinery/types/core-v1.ts';
import { errorMessage } from '../../lib/errors.ts';
import { containerEnvironment } from '../container/environment.ts';
import { verifyRunAsNonRoot } from '../container/security-context.ts';
import type { KubeletContext } from '../context.ts';
import { noteFailedStart } from '../diagnosis/container-runs.ts';
import type { PodState } from './pod-state.ts';
import { reportStatus } from './report.ts';
import { ensureImage, StartError } from './start-container.ts';
import { mountVolumes, SyncError } from './sync-pod.ts';

const prepared = {
  reason: waitingForOldPod,
  message: 'the pod is ready to start, and does so once the pod that it replaces has stopped',
};

/** Mounting a claim or a share writes to it, and may take it away from the predecessor. */
const isHarmlessToMount = ({ configMap, secret, projected, downwardAPI, image, hostPath }: Volume): boolean =>
  (configMap ?? secret ?? projected ?? downwardAPI ?? image ?? hostPath) !== undefined;

async function prepareContainer(context: KubeletContext, state: PodState, container: Container): Promise<void> {
  const { pod } = state;
  const image =
    state.pulledAhead.get(container.name) ??
    (await ensureImage(context, pod, container, { signal: state.ending.signal })).image;
  state.pulledAhead.set(container.name, image);

  try {
    verifyRunAsNonRoot(pod, container, image);
    // An init container has yet to write the files that variables are read from.
    const env = (container.env ?? []).map((one) => (one.valueFrom?.fileKeyRef ? { name: one.name } : one));
    await containerEnvironment({
      pod,
      container: { ...container, env },
      facts: { podIps: [], hostIps: context.hostIps, nodeAllocatable: context.allocatable() },
      config: context.config,
      volumePath: () => undefined,
      services: context.services(),
    });
  } catch (error) {
    context.events.container(pod, container, 'Warning', 'Failed', `Error: ${errorMessage(error)}`);
    throw new StartError('CreateContainerConfigError', errorMessage(error), { cause: error });
  }
}

/**
 * Does all of a pod's start that cannot disturb its predecessor, and reports failures as a start would. Rejects with a
 * SyncError unless the pod is prepared.
 */
export async function prepareSuccessor(context: KubeletContext, state: PodState): Promise<void> {
  const { initContainers = [], containers } = state.pod.spec;
  const all = [...initContainers, ...containers];
  if (state.failures.size === 0) await reportStatus(context, state, false);
  for (const [name, failure] of state.failures) if (failure === prepared) state.failures.delete(name);

  await mountVolumes(context, state, isHarmlessToMount);
  state.diagnoses.clear('SetUpFailed');

  const errors: StartError[] = [];
  for (const container of all) {
    try {
      await prepareContainer(context, state, container);
      state.failures.delete(container.name);
      state.diagnoses.clear('StartFailed', container.name);
    } catch (error) {
      if (!(error instanceof StartError)) throw error;
      errors.push(error);
      state.failures.set(container.name, { reason: error.reason, message: error.message });
      await noteFailedStart(context, state, container, error);
    }
  }

  if (errors.length === 0) for (const { name } of all) state.failures.set(name, prepared);
  await reportStatus(context, state, false);
  if (errors.length > 0) throw new SyncError('some containers could not be prepared', errors[0]?.retryMs);
}
