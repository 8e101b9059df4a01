import { isUtf8 } from 'node:buffer';
import { partsType } from '../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import { isSidecar } from '../../daemon/apimachinery/host-ports.ts';
import { isObject } from '../../daemon/apimachinery/json-value.ts';
import { referencesOf } from '../../daemon/apimachinery/pod-references.ts';
import { milliOf, unitsOf } from '../../daemon/apimachinery/quantity.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Deployment } from '../../daemon/apimachinery/types/apps-v1.ts';
import type { CronJob } from '../../daemon/apimachinery/types/batch-v1.ts';
import type {
  ConfigMap,
  Container,
  ContainerStatus,
  Event,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  PodTemplateSpec,
  Secret,
  Service,
} from '../../daemon/apimachinery/types/core-v1.ts';
import type { Ingress, IngressBackend } from '../../daemon/apimachinery/types/networking-v1.ts';
import { writeYaml } from '../../daemon/apimachinery/yaml.ts';
import { stateText, summarize } from '../objects/summaries.ts';
import { objectOfEvent } from './details.ts';
import { findResource, qualifiedKind } from './kinds.ts';
import {
  type Amount,
  type ContainerView,
  type Health,
  idOf,
  type ObjectView,
  type Pairs,
  type TextTable,
} from './protocol.ts';
import { placeholder, withoutSecretValues } from './secrets.ts';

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
  const used = referencesOf(pod).flatMap((reference) => {
    const [resource = '', , name = ''] = reference.split(/[ /]/);
    const kind = usedKinds.get(resource);
    return kind === undefined ? [] : idOf({ kind, namespace: pod.metadata.namespace ?? '', name });
  });
  return [...linkTo('Node', pod.spec.nodeName), ...used];
}

function nodeFacts({ status }: Node): Pairs {
  const { kubeletVersion, osImage, kernelVersion, containerRuntimeVersion } = status?.nodeInfo ?? {};
  const facts = { Kubelet: kubeletVersion, System: osImage, Kernel: kernelVersion, Runtime: containerRuntimeVersion };
  return Object.entries(facts).map(([name, value]) => [name, value ?? '']);
}

function serviceFacts({ spec, status }: Service): Pairs {
  const balanced = (status?.loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip ?? hostname);
  return [
    ['External address', spec.externalName ?? [...balanced, ...(spec.externalIPs ?? [])].join(', ')],
    [
      'Selector',
      Object.entries(spec.selector ?? {})
        .map(([key, value]) => `${key}=${value}`)
        .join(', '),
    ],
  ];
}

const linkTo = (kind: string, name: string | undefined, namespace = ''): string[] =>
  name ? [idOf({ kind, namespace, name })] : [];

const storageFacts = ({ spec }: PersistentVolume | PersistentVolumeClaim, size: string): Pairs => [
  ['Size', size],
  ['Storage class', spec.storageClassName || 'none'],
  ['Access modes', spec.accessModes?.join(', ') ?? ''],
];

function claimView(claim: PersistentVolumeClaim): Partial<ObjectView> {
  const { resources, volumeName, storageClassName } = claim.spec;
  const [requested, actual] = [resources?.requests?.['storage'], claim.status?.capacity?.['storage']];
  const size = [actual, unitsOf(requested) !== unitsOf(actual) && `${requested} requested`].filter(Boolean).join(', ');
  return {
    facts: storageFacts(claim, size),
    related: [...linkTo('PersistentVolume', volumeName), ...linkTo('StorageClass', storageClassName)],
  };
}

function volumeView(volume: PersistentVolume): Partial<ObjectView> {
  const { capacity, claimRef, storageClassName } = volume.spec;
  return {
    facts: storageFacts(volume, capacity?.['storage'] ?? ''),
    related: [
      ...linkTo('PersistentVolumeClaim', claimRef?.name, claimRef?.namespace),
      ...linkTo('StorageClass', storageClassName),
    ],
  };
}

const imageFacts = (template: PodTemplateSpec | undefined): Pairs => [
  ['Images', template?.spec?.containers.map(({ image }) => image).join(', ') ?? ''],
];

const cronJobFacts = ({ spec, status }: CronJob): Pairs => [
  ['Schedule', [spec.schedule, spec.timeZone, spec.suspend && 'suspended'].filter(Boolean).join(', ')],
  ['Last run', status?.lastScheduleTime ?? 'never'],
  ['Last success', status?.lastSuccessfulTime ?? 'never'],
  ...imageFacts(spec.jobTemplate.spec?.template),
];

const ingressFacts = ({ spec, status }: Ingress): Pairs => [
  ['Address', status?.loadBalancer?.ingress?.map(({ ip, hostname }) => ip ?? hostname).join(', ') || 'none yet'],
  ['Class', spec.ingressClassName ?? ''],
];

function rulesOf({ spec }: Ingress): TextTable {
  const backendText = ({ service, resource }: IngressBackend): string =>
    service ? `${service.name}:${service.port?.name ?? service.port?.number}` : `${resource?.kind} ${resource?.name}`;
  const rows = (spec?.rules ?? []).flatMap(({ host = '*', http }) =>
    (http?.paths ?? []).map(({ path = '/', backend }) => [host, path, backendText(backend)]),
  );
  if (spec?.defaultBackend) rows.push(['*', '*', backendText(spec.defaultBackend)]);
  return { title: 'Rules', headings: ['host', 'path', 'backend'], rows };
}

/** A pod has a limit if it names one, or if each container that keeps running does. */
function limitsOf({ spec }: Pod): Amount {
  const containers = [...spec.containers, ...(spec.initContainers ?? []).filter(isSidecar)];
  const total = (name: string, amountOf: typeof unitsOf): number => {
    const each = containers.map(({ resources }) => amountOf(resources?.limits?.[name]));
    return amountOf(spec.resources?.limits?.[name]) || (each.includes(0) ? 0 : each.reduce((sum, one) => sum + one, 0));
  };
  return { cpu: total('cpu', milliOf), memory: total('memory', unitsOf) };
}

function decoded(value: string): string {
  if (value === placeholder) return value;
  const bytes = Buffer.from(value, 'base64');
  return isUtf8(bytes) ? bytes.toString('utf8') : `(${bytes.length} bytes)`;
}

/** A custom resource may hold anything under `conditions`. */
function conditionsOf(object: KubernetesObject): TextTable {
  const conditions = (object as { status?: { conditions?: unknown } }).status?.conditions;
  const headings = ['type', 'status', 'reason', 'message'];
  const text = (value: unknown): string => (typeof value === 'object' ? '' : String(value ?? ''));
  const rows = [conditions]
    .flat()
    .filter(isObject)
    .filter(({ type }) => type !== partsType)
    .map((condition) => headings.map((field) => text(condition[field])));
  return { title: 'Conditions', headings, rows };
}

/** The extra details that the page shows for some kinds. */
const additions: Readonly<Record<string, (object: never) => Partial<ObjectView>>> = {
  'v1/Pod': (pod: Pod) => ({ containers: containersOf(pod), related: usedBy(pod), limits: limitsOf(pod) }),
  'v1/Node': (node: Node) => ({ facts: nodeFacts(node), cordoned: node.spec?.unschedulable === true }),
  'v1/PersistentVolumeClaim': claimView,
  'v1/PersistentVolume': volumeView,
  'v1/Service': (service: Service) => ({ facts: serviceFacts(service) }),
  'networking.k8s.io/v1/Ingress': (ingress: Ingress) => ({ facts: ingressFacts(ingress), tables: [rulesOf(ingress)] }),
  ...Object.fromEntries(
    ['apps/v1/Deployment', 'apps/v1/StatefulSet', 'apps/v1/DaemonSet', 'batch/v1/Job'].map((kind) => [
      kind,
      ({ spec }: Deployment) => ({ facts: imageFacts(spec.template) }),
    ]),
  ),
  'batch/v1/CronJob': (cronJob: CronJob) => ({ facts: cronJobFacts(cronJob) }),
  'v1/Event': (event: Event) => ({ related: [objectOfEvent(event)] }),
  'v1/ConfigMap': ({ data = {} }: ConfigMap) => ({ data: Object.entries(data) }),
  'v1/Secret': ({ type = '', data = {} }: Secret) => ({
    facts: [['Type', type]],
    data: Object.entries(data).map(([key, value]) => [key, decoded(value)]),
  }),
};

/** Returns the details that the page shows of one object. A Secret's values are included only if `reveal` is set. */
export function viewOf(whole: KubernetesObject, reveal: boolean): ObjectView {
  const visible = reveal ? whole : withoutSecretValues(whole);
  const { managedFields: _, ...metadata } = visible.metadata ?? {};
  const object = { ...visible, metadata };
  const owners = (metadata.ownerReferences ?? []).map(({ apiVersion, kind: plain, name }) => {
    const kind = qualifiedKind(plain, apiVersion.split('/').at(-2) ?? '');
    return idOf({ kind, namespace: findResource(kind)?.namespaced === false ? '' : (metadata.namespace ?? ''), name });
  });
  const added = additions[`${object.apiVersion}/${object.kind}`]?.(object as never) ?? {};
  const summary = summarize(object);
  const tables = summary.tables.filter(({ title }) => title !== 'Containers' && title !== 'Conditions');
  const facts: Pairs = [
    ...summary.lines.map(([name, value]) => [name, value ?? ''] as const),
    ...(added.facts ?? []),
    ['Finalizers', metadata.finalizers?.join(', ') ?? ''],
  ];
  const replicas = (object as { spec?: { replicas?: unknown } }).spec?.replicas;
  return {
    containers: [],
    data: [],
    ...added,
    uid: metadata.uid ?? '',
    terminating: metadata.deletionTimestamp !== undefined,
    revealed: reveal,
    tables: [...tables, ...(added.tables ?? []), conditionsOf(object)].filter(({ rows }) => rows.length > 0),
    yaml: writeYaml(object),
    created: metadata.creationTimestamp ?? '',
    facts: facts.filter(([, value]) => value !== ''),
    labels: Object.entries(metadata.labels ?? {}),
    annotations: Object.entries(metadata.annotations ?? {}),
    related: [...new Set([...owners, ...(added.related ?? [])])],
    replicas: typeof replicas === 'number' ? replicas : undefined,
  };
}
