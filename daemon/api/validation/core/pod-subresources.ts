import { equalJson } from '../../../apimachinery/json-value.ts';
import { podQosClass } from '../../../apimachinery/pod-qos.ts';
import type { Container, Pod, ResourceRequirements, Volume } from '../../../apimachinery/types/core-v1.ts';
import { withPodResources } from '../../resources/defaults/pod-resources.ts';
import { type Errors, forbidden, invalid } from '../field-error.ts';
import { unifiedDiff } from '../unified-diff.ts';
import { validateWholePod } from './pod.ts';
import { mirrorAnnotation } from './pod-annotations.ts';

/** The field path of an error that concerns no field. */
const noField = '[]';

/** `ephemeralcontainers`: containers are added, never changed or taken away. */
export function validateEphemeralUpdate(pod: Pod, old: Pod, errors: Errors): void {
  if (old.metadata.annotations?.[mirrorAnnotation] !== undefined) {
    forbidden(errors, noField, 'static pods do not support ephemeral containers');
    return;
  }
  validateWholePod(pod, errors);
  const now = new Map((pod.spec.ephemeralContainers ?? []).map((container) => [container.name, container]));
  for (const container of old.spec.ephemeralContainers ?? []) {
    const same = now.get(container.name);
    const refuse = (what: string) => {
      const message = `existing ephemeral containers ${JSON.stringify(container.name)} may not be ${what}`;
      forbidden(errors, 'spec.ephemeralContainers', message);
    };
    if (same === undefined) refuse('removed\n');
    else if (!equalJson(same, container))
      refuse(`changed\n${unifiedDiff('core.v1.EphemeralContainer', container, same)}`);
  }
}

/** `resize`: CPU and memory of the pod and its containers, and its memory volumes, without changing its quality of service. */
export function validatePodResize(pod: Pod, old: Pod, errors: Errors): void {
  if (old.metadata.annotations?.[mirrorAnnotation] !== undefined) {
    forbidden(errors, noField, 'static pods cannot be resized');
    return;
  }
  if (old.spec.os?.name === 'windows') {
    forbidden(errors, noField, 'windows pods cannot be resized');
    return;
  }
  validateWholePod(pod, errors);
  // A pod that was stored before 1.38 keeps the class that the rules of its time gave it.
  const classes = [old.status?.qosClass, podQosClass({ spec: withPodResources(old.spec) })];
  if (!classes.includes(podQosClass(pod))) {
    invalid(errors, 'spec', pod.status?.qosClass, 'Pod QOS Class may not change as a result of resizing');
  }
  validateWholeResize(pod.spec.resources, old.spec.resources, errors);
  const before = errors.length;
  for (const list of ['containers', 'initContainers'] as const) validateOrder(pod, old, list, errors);
  if (errors.length > before) return;
  for (const list of ['initContainers', 'containers'] as const) {
    for (const [index, container] of (pod.spec[list] ?? []).entries()) {
      validateKept(container, old.spec[list]![index]!, `spec.${list}[${index}].resources`, errors);
    }
  }
  for (const [index, container] of pod.spec.containers.entries())
    if (!equalJson(beyondResize(container), beyondResize(old.spec.containers[index]!)))
      forbidden(errors, 'spec', 'only cpu and memory resources are mutable');
  for (const [index, container] of (pod.spec.initContainers ?? []).entries()) {
    const [was, field] = [old.spec.initContainers![index]!, `spec.initContainers[${index}]`];
    if (!equalJson(beyondResize(container), beyondResize(was)))
      forbidden(errors, field, 'only cpu and memory resources for init or sidecar containers are mutable');
    const restarts = [container, was].some((one) =>
      one.resizePolicy?.some((policy) => policy.restartPolicy === 'RestartContainer'),
    );
    if (restarts && container.restartPolicy !== 'Always' && !equalJson(container, was))
      forbidden(
        errors,
        field,
        'non-sidecar init containers with a resize policy of RestartContainer cannot be resized',
      );
  }
  validateVolumeResize(pod.spec.volumes ?? [], old.spec.volumes ?? [], errors);
}

function validateVolumeResize(volumes: readonly Volume[], before: readonly Volume[], errors: Errors): void {
  if (volumes.length !== before.length) {
    forbidden(errors, 'spec.volumes', 'volumes may not be added or removed on resize');
    return;
  }
  const withoutSize = ({ emptyDir, ...rest }: Volume): object => {
    const { sizeLimit: _, ...others } = emptyDir ?? {};
    return emptyDir === undefined ? rest : { ...rest, emptyDir: others };
  };
  for (const [index, volume] of volumes.entries()) {
    const [was, field] = [before[index]!, `spec.volumes[${index}]`];
    if (volume.name !== was.name)
      forbidden(errors, `${field}.name`, 'volumes may not be renamed or reordered on resize');
    else if (!equalJson(withoutSize(volume), withoutSize(was)))
      forbidden(errors, field, 'only sizeLimit of memory-backed emptyDir volumes is mutable on resize');
    else if (volume.emptyDir?.medium !== 'Memory' && volume.emptyDir?.sizeLimit !== was.emptyDir?.sizeLimit)
      forbidden(errors, `${field}.emptyDir.sizeLimit`, 'sizeLimit is only mutable for memory-backed emptyDir volumes');
  }
}

/** Validates a resize of the pod-level resources. */
function validateWholeResize(
  now: ResourceRequirements | undefined,
  before: ResourceRequirements | undefined,
  errors: Errors,
): void {
  if (now === undefined) return;
  for (const list of ['requests', 'limits'] as const) {
    if (!isRemoved(now[list], before?.[list])) continue;
    forbidden(errors, `spec.resources.${list}`, `pod-level resource ${list} cannot be removed`);
  }
  if (!equalJson(withoutResizable(now), withoutResizable(before))) {
    forbidden(errors, 'spec', 'only cpu and memory resources are mutable at pod-level');
  }
}

type Amounts = Readonly<Record<string, string>>;

const isRemoved = (now: Amounts = {}, before: Amounts = {}): boolean =>
  Object.keys(before).some((name) => now[name] === undefined);

function validateOrder(pod: Pod, old: Pod, list: 'containers' | 'initContainers', errors: Errors): void {
  const [now, before] = [pod.spec[list] ?? [], old.spec[list] ?? []];
  if (now.length !== before.length) {
    forbidden(errors, `spec.${list}`, `${list} may not be added or removed on resize`);
    return;
  }
  for (const [index, { name }] of before.entries()) {
    if (now[index]!.name === name) continue;
    forbidden(errors, `spec.${list}[${index}].name`, `${list} may not be renamed or reordered on resize`);
  }
}

/** A resize may change a request or a limit, but not remove it. */
function validateKept(container: Container, before: Container, field: string, errors: Errors): void {
  for (const list of ['requests', 'limits'] as const) {
    if (!isRemoved(container.resources?.[list], before.resources?.[list])) continue;
    forbidden(errors, `${field}.${list}`, `resource ${list} cannot be removed`);
  }
}

/** Resources without those that a resize may change. */
function withoutResizable({ requests = {}, limits = {}, ...claims }: ResourceRequirements = {}): object {
  const others = ({ cpu: _cpu, memory: _memory, ...list }: Amounts) => list;
  return { ...claims, requests: others(requests), limits: others(limits) };
}

const beyondResize = ({ resources, ...rest }: Container): object => ({ ...rest, ...withoutResizable(resources) });
