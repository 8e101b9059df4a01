import { isSidecar } from '../../../daemon/apimachinery/host-ports.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { Cause } from '../explanation.ts';
import { withoutSecretValues } from '../secret-values.ts';
import { allOf, findingsOf, firstOf, type Walk } from '../walk.ts';
import { crashed, logsErrors, restartedLately } from './container-crash.ts';
import { imagePull } from './container-image.ts';
import { atLimit, outOfMemory } from './container-limits.ts';
import { idleProbe, killedByProbe, notReady } from './container-probes.ts';
import { cannotStart } from './container-start.ts';

const checkContainer = firstOf(
  imagePull,
  cannotStart,
  outOfMemory,
  killedByProbe,
  crashed,
  notReady,
  allOf(atLimit, firstOf(idleProbe, logsErrors, restartedLately)),
);

export function checkContainers(pod: Pod, walk: Walk): Cause[] {
  const lists = [
    { noun: 'init container', specs: pod.spec.initContainers, statuses: pod.status?.initContainerStatuses },
    { noun: 'container', specs: pod.spec.containers, statuses: pod.status?.containerStatuses },
  ];
  return lists.flatMap(({ noun, specs = [], statuses }) =>
    specs.flatMap((spec) => {
      const status = statuses?.find(({ name }) => name === spec.name);
      // Once a pod has failed, the kubelet kills its sidecars and gives up on what has not started.
      const isBystander =
        pod.status?.phase === 'Failed' &&
        (isSidecar(spec) || status?.state?.terminated?.reason === 'ContainerStatusUnknown');
      if (status === undefined || isBystander) return [];
      const policy = spec.restartPolicy ?? (noun === 'container' ? pod.spec.restartPolicy : undefined);
      const subject = { pod, spec, status, title: `${noun} ${spec.name}`, runsForever: policy === 'Always' };
      return findingsOf(checkContainer(subject, walk)).map((found) => withoutSecretValues(found, pod, walk.facts));
    }),
  );
}
