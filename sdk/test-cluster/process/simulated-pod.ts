import { isSidecar } from '../../../daemon/apimachinery/host-ports.ts';
import type { Container, Pod, Probe, Volume } from '../../../daemon/apimachinery/types/core-v1.ts';
import { checkPodSimulation, type PodSimulation, simulateAnnotation } from '../simulations.ts';
import { readSimulation } from './annotation.ts';

/** The simulated behaviour of each container by name, or the error in the pod's annotation. */
export type Behaviours = ReadonlyMap<string, PodSimulation> | string;

export function behavioursOf(pod: Pod): Behaviours {
  const simulation = readSimulation(pod, checkPodSimulation);
  if (typeof simulation === 'string') return simulation;
  const { containers, initContainers = [] } = pod.spec;
  const isOfJob = pod.metadata.ownerReferences?.some(({ kind, controller }) => kind === 'Job' && controller) === true;
  const behaviours = new Map<string, PodSimulation>();
  for (const container of [...initContainers, ...containers]) {
    const isMain = containers.includes(container);
    const isMeant = simulation.container === undefined ? isMain : simulation.container === container.name;
    const asked = isMeant ? simulation : {};
    const completes = (isMain ? isOfJob : !isSidecar(container)) && !asked.running && asked.live !== false;
    const exitCode = asked.oomKilled ? 137 : (asked.exitCode ?? (completes ? 0 : undefined));
    behaviours.set(container.name, { ...asked, exitCode });
  }
  if (simulation.container !== undefined && !behaviours.has(simulation.container))
    return `${simulateAnnotation}: the pod has no container ${JSON.stringify(simulation.container)}`;
  return behaviours;
}

/** The runtime fails every command. */
const failingProbe: Probe = {
  exec: { command: ['false'] },
  periodSeconds: 1,
  failureThreshold: 1,
  successThreshold: 1,
};

function containerToRun<C extends Container>(container: C, { ready, live, pullError }: PodSimulation = {}): C {
  const usualPolicy = container.imagePullPolicy === 'Never' ? 'IfNotPresent' : container.imagePullPolicy;
  return {
    ...container,
    imagePullPolicy: pullError === undefined ? usualPolicy : 'Always',
    startupProbe: undefined,
    readinessProbe: ready === false ? failingProbe : undefined,
    livenessProbe: live === false ? failingProbe : undefined,
    lifecycle: undefined,
    securityContext: undefined,
    volumeDevices: undefined,
    volumeMounts: container.volumeMounts?.map((mount) => ({ ...mount, recursiveReadOnly: undefined })),
    resources: container.resources && { ...container.resources, claims: undefined },
  };
}

/** Volumes of API objects stay, so that a pod waits for a missing one. */
function volumeToRun(volume: Volume): Volume {
  const { name, configMap, secret, projected } = volume;
  const isKept = (configMap ?? secret ?? projected) !== undefined && !name.startsWith('kube-api-access-');
  return isKept ? volume : { name, emptyDir: {} };
}

/** The pod without all that would have the kubelet mount, chown, dial or wait for a driver. */
export function podToRun(pod: Pod, behaviours: Behaviours): Pod {
  const toRun = <C extends Container>(container: C): C =>
    containerToRun(container, typeof behaviours === 'string' ? {} : behaviours.get(container.name));
  const { containers, initContainers, ephemeralContainers, volumes } = pod.spec;
  const spec = {
    ...pod.spec,
    containers: containers.map(toRun),
    initContainers: initContainers?.map(toRun),
    ephemeralContainers: ephemeralContainers?.map(toRun),
    volumes: volumes?.map(volumeToRun),
    securityContext: {},
    hostUsers: undefined,
    resourceClaims: undefined,
  };
  return { ...pod, spec };
}
