import { referencesOf } from '../../daemon/apimachinery/pod-references.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Container, ContainerStatus, Node, Pod, Secret } from '../../daemon/apimachinery/types/core-v1.ts';
import { writeYaml } from '../../daemon/apimachinery/yaml.ts';
import { stateText, summarize } from '../objects/summaries.ts';
import { findResource } from './kinds.ts';
import { type ContainerView, type Health, idOf, type ObjectView, type Pairs } from './protocol.ts';

const usedKinds: ReadonlyMap<string, string> = new Map([
  ['configmaps', 'ConfigMap'],
  ['secrets', 'Secret'],
  ['persistentvolumeclaims', 'PersistentVolumeClaim'],
]);

function containerHealth({ ready, state }: Partial<ContainerStatus>): Health {
  if (state?.terminated !== undefined) return state.terminated.exitCode === 0 ? 'idle' : 'failing';
  if (ready) return 'healthy';
  return /Err|BackOff|Invalid/.test(state?.waiting?.reason ?? '') ? 'failing' : 'progressing';
}

function containersOf({ spec, status }: Pod): ContainerView[] {
  const statuses = [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])];
  const view = ({ name, image = '' }: Container, init: boolean): ContainerView => {
    const own = statuses.find((each) => each.name === name);
    const running = own?.state?.running !== undefined;
    const state = stateText(own?.state) + (running && !own?.ready ? ', not ready' : '');
    return {
      name,
      image,
      init,
      state,
      instance: `${own?.containerID} ${own?.state?.waiting === undefined ? 'started' : 'waiting'}`,
      health: containerHealth(own ?? {}),
      restarts: own?.restartCount ?? 0,
    };
  };
  return [
    ...spec.containers.map((each) => view(each, false)),
    ...(spec.initContainers ?? []).map((each) => view(each, true)),
  ];
}

function usedBy(pod: Pod): string[] {
  const namespace = pod.metadata.namespace ?? '';
  const node = pod.spec.nodeName ? [idOf({ kind: 'Node', namespace: '', name: pod.spec.nodeName })] : [];
  const used = referencesOf(pod).flatMap((reference) => {
    const [resource = '', , name = ''] = reference.split(/[ /]/);
    const kind = usedKinds.get(resource);
    return kind === undefined ? [] : idOf({ kind, namespace, name });
  });
  return [...node, ...used];
}

function nodeFacts({ status }: Node): Pairs {
  const { kubeletVersion, osImage, kernelVersion, containerRuntimeVersion } = status?.nodeInfo ?? {};
  const facts = { Kubelet: kubeletVersion, System: osImage, Kernel: kernelVersion, Runtime: containerRuntimeVersion };
  return Object.entries(facts).map(([name, value]) => [name, value ?? '']);
}

/** Annotations are hidden too: `kubectl apply` copies the whole Secret into one. */
function withoutSecretValues(object: KubernetesObject): KubernetesObject {
  if (object.kind !== 'Secret') return object;
  const hidden = (values: object | undefined) =>
    values && Object.fromEntries(Object.keys(values).map((key) => [key, '(hidden)']));
  const { metadata, data } = object as Secret;
  return {
    ...object,
    metadata: { ...metadata, annotations: hidden(metadata.annotations) },
    data: hidden(data),
  } as Secret;
}

/** What the page shows of one object. A Secret's values are in it only if `reveal` is set. */
export function viewOf(whole: KubernetesObject, reveal: boolean): ObjectView {
  const visible = reveal ? whole : withoutSecretValues(whole);
  const { managedFields: _, ...metadata } = visible.metadata ?? {};
  const object = { ...visible, metadata };
  const owners = (metadata.ownerReferences ?? []).flatMap(({ kind, name }) => {
    const resource = findResource(kind);
    return resource === undefined
      ? []
      : idOf({ kind, namespace: resource.namespaced ? (metadata.namespace ?? '') : '', name });
  });
  const pod = object.kind === 'Pod' ? (object as Pod) : undefined;
  const facts: Pairs = [
    ...summarize(object).lines.map(([name, value]) => [name, value ?? ''] as const),
    ...(object.kind === 'Node' ? nodeFacts(object as Node) : []),
  ];
  return {
    yaml: writeYaml(object),
    created: metadata.creationTimestamp ?? '',
    facts: facts.filter(([, value]) => value !== ''),
    labels: Object.entries(metadata.labels ?? {}),
    annotations: Object.entries(metadata.annotations ?? {}),
    related: [...new Set([...owners, ...(pod === undefined ? [] : usedBy(pod))])],
    containers: pod === undefined ? [] : containersOf(pod),
    replicas: (object as { spec?: { replicas?: number } }).spec?.replicas,
  };
}
