import { copyJson } from '../../apimachinery/json-value.ts';
import { dns1123Subdomain } from '../../apimachinery/name-syntax.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Binding, Pod } from '../../apimachinery/types/core-v1.ts';
import { withManagedFields } from '../patch/managers.ts';
import { cacheKey } from '../registry/stored-object.ts';
import { checkPrecondition } from '../registry/writes.ts';
import type { CreatedSubresource, SubresourceCreate, VirtualResource } from '../resource-api.ts';
import { badRequest, conflict, createdStatus, invalid } from '../status-errors.ts';
import { type Errors, invalidAll, notSupported, required } from '../validation/field-error.ts';
import { validateAnnotations, validateLabels } from '../validation/object-meta.ts';

const bindingKind = { group: '', version: 'v1', kind: 'Binding', definition: 'io.k8s.api.core.v1.Binding' };

function bindingErrors({ metadata, target }: Binding): Errors {
  const errors: Errors = [];
  const isNode = !target?.kind || target.kind === 'Node';
  if (!isNode) notSupported(errors, 'target.kind', target.kind, ['Node', '<empty>']);
  if (!target?.name) required(errors, 'target.name');
  else if (isNode) invalidAll(errors, 'target.name', target.name, dns1123Subdomain(target.name));
  validateAnnotations(metadata.annotations, 'metadata.annotations', errors);
  validateLabels(metadata.labels, 'metadata.labels', errors);
  return errors;
}

/** Binds a pod to a node: sets `spec.nodeName` once, and the PodScheduled condition. */
async function bind({ api, row, namespace, name, body, write }: SubresourceCreate): Promise<object> {
  const binding = body as Binding;
  if ((binding.metadata.name ?? name) !== name) throw badRequest('name in URL does not match name in Binding object');
  const errors = bindingErrors(binding);
  if (errors.length > 0) throw invalid(bindingKind, name, errors);
  const nodeName = binding.target.name ?? '';
  const bound = await api.registry.writes.update(
    { row, namespace, name, subresource: 'binding' },
    (current) => {
      // The update puts the managed fields back.
      const pod = copyJson(withManagedFields(current, undefined)) as Pod;
      const refuse = (why: string) => conflict({ group: '', resource: 'pods/binding' }, name, why);
      const key = cacheKey(namespace, name);
      checkPrecondition(row, key, binding.metadata.uid, pod.metadata.uid);
      checkPrecondition(row, key, binding.metadata.resourceVersion, pod.metadata.resourceVersion, 'ResourceVersion');
      if (pod.metadata?.deletionTimestamp !== undefined) {
        throw refuse(`pod ${name} is being deleted, cannot be assigned to a host`);
      }
      if (pod.spec?.nodeName) {
        throw refuse(`pod ${name} is already assigned to node ${JSON.stringify(pod.spec.nodeName)}`);
      }
      if ((pod.spec?.schedulingGates?.length ?? 0) > 0) {
        throw refuse(`pod ${name} has non-empty .spec.schedulingGates`);
      }
      pod.spec!.nodeName = nodeName;
      if (binding.metadata?.annotations !== undefined) {
        pod.metadata!.annotations = { ...pod.metadata!.annotations, ...binding.metadata.annotations };
      }
      if (binding.metadata?.labels !== undefined) {
        pod.metadata!.labels = { ...pod.metadata!.labels, ...binding.metadata.labels };
      }
      const conditions = (pod.status?.conditions ?? []).filter((condition) => condition.type !== 'PodScheduled');
      conditions.push({
        type: 'PodScheduled',
        status: 'True',
        lastProbeTime: null,
        lastTransitionTime: formatTime(),
        ...(pod.metadata?.generation === undefined ? {} : { observedGeneration: pod.metadata.generation }),
      });
      pod.status = { ...pod.status, conditions };
      delete pod.status.nominatedNodeName;
      return pod;
    },
    { ...write, isUntracked: true },
  );
  return createdStatus(String(bound.revision));
}

export const podBinding: CreatedSubresource = { kind: bindingKind, create: bind };

/** The old way to bind: POST to `bindings` of the namespace. */
export const bindings: VirtualResource = {
  kind: { ...bindingKind, namespaced: true, resource: 'bindings' },
  create({ api, namespace, body, write }) {
    const row = api.registry.require('', 'v1', 'pods');
    const target = { row, namespace, name: body.metadata?.name ?? '', subresource: 'binding' };
    return api.createSubresource(podBinding, target, body, write);
  },
};
