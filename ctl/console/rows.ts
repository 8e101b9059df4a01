import { summarizePod } from '../../daemon/api/table/pod-status.ts';
import { findCondition, isConditionTrue, isPodReady } from '../../daemon/apimachinery/conditions.ts';
import { entriesOf, type GatewayRoute } from '../../daemon/apimachinery/gateway-api.ts';
import { milliOf, unitsOf } from '../../daemon/apimachinery/quantity.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { DaemonSet, Deployment, ReplicaSet, StatefulSet } from '../../daemon/apimachinery/types/apps-v1.ts';
import type { CronJob, Job } from '../../daemon/apimachinery/types/batch-v1.ts';
import type {
  Node,
  PersistentVolumeClaim,
  Pod,
  PodTemplateSpec,
  Service,
} from '../../daemon/apimachinery/types/core-v1.ts';
import type { Ingress } from '../../daemon/apimachinery/types/networking-v1.ts';
import { nodeProblems, readinessWord } from '../../daemon/health/rules/node-conditions.ts';
import { count } from '../output/words.ts';
import { type Health, idOf, type Row } from './protocol.ts';

type Facts = Omit<Row, 'id'>;

const idOfObject = ({ kind = '', metadata }: KubernetesObject): string =>
  idOf({ kind, namespace: metadata?.namespace ?? '', name: metadata?.name ?? '' });

/** Without registry, path and digest, which would fill a card. */
const shortImagesOf = (template: PodTemplateSpec | undefined): string =>
  (template?.spec?.containers ?? []).map(({ image = '' }) => image.split('@')[0]?.split('/').at(-1)).join(', ');

const distinct = <T>(values: readonly T[]): T[] => [...new Set(values)];

/** The words of kubectl's STATUS column that a pod passes through when all goes well. */
const inTransit = /^(Pending|ContainerCreating|PodInitializing|Running|Terminating|SchedulingGated|Init:\d+\/\d+|)$/;

function ofPod(pod: Pod): Facts {
  const { status, ready, containers, restarts } = summarizePod(pod);
  const detail = `${ready}/${containers} ready${restarts === 0 ? '' : `, ${count(restarts, 'restart')}`}`;
  const claims = (pod.spec.volumes ?? []).flatMap(({ name, ephemeral, persistentVolumeClaim }) =>
    ephemeral ? `${pod.metadata.name}-${name}` : (persistentVolumeClaim?.claimName ?? []),
  );
  const is = (health: Health, word = status): Facts => ({
    health,
    status: word,
    detail,
    node: pod.spec.nodeName,
    ...(claims.length > 0 && { claims }),
  });
  if (pod.status?.phase === 'Succeeded') return is('idle');
  if (findCondition(pod.status?.conditions, 'PodScheduled')?.reason === 'Unschedulable')
    return is('failing', 'Unschedulable');
  if (status === 'Running') return isPodReady(pod) ? is('healthy') : is('progressing', 'NotReady');
  return is(inTransit.test(status) ? 'progressing' : 'failing');
}

function replicated(ready: number, wanted: number, updated: number, template: PodTemplateSpec | undefined): Facts {
  const health = wanted === 0 ? 'idle' : ready >= wanted && updated >= wanted ? 'healthy' : 'progressing';
  return { health, status: `${ready}/${wanted}`, detail: shortImagesOf(template) };
}

const ofReplicas = (
  { spec, status }: Deployment | StatefulSet | ReplicaSet,
  updated = Number.POSITIVE_INFINITY,
): Facts => replicated(status?.readyReplicas ?? 0, spec?.replicas ?? 1, updated, spec?.template);

function ofJob({ spec, status }: Job): Facts {
  const detail = shortImagesOf(spec?.template);
  if (isConditionTrue(status?.conditions, 'Failed')) return { health: 'failing', status: 'Failed', detail };
  if (isConditionTrue(status?.conditions, 'Complete')) return { health: 'idle', status: 'Complete', detail };
  return spec?.suspend
    ? { health: 'idle', status: 'Suspended', detail }
    : { health: 'healthy', status: 'Running', detail };
}

function ofService({ spec }: Service): Facts {
  // As kubectl writes them: the Service's port, then the node port.
  const ports = (spec?.ports ?? [])
    .map(
      ({ port, nodePort, protocol = 'TCP' }) =>
        `${port}${nodePort ? `:${nodePort}` : ''}${protocol === 'TCP' ? '' : `/${protocol}`}`,
    )
    .join(', ');
  const type = spec?.clusterIP === 'None' ? 'Headless' : (spec?.type ?? 'ClusterIP');
  return { health: 'healthy', status: '', detail: `${type} ${spec?.externalName ?? ports}` };
}

function ofIngress({ metadata: { namespace = '' }, spec }: Ingress): Facts {
  const rules = spec?.rules ?? [];
  const backends = [
    spec?.defaultBackend,
    ...rules.flatMap(({ http }) => (http?.paths ?? []).map(({ backend }) => backend)),
  ];
  const names = backends.flatMap((backend) => backend?.service?.name ?? []);
  return {
    health: 'healthy',
    status: '',
    detail: distinct(rules.map(({ host }) => host ?? '*')).join(', ') || '*',
    targets: distinct(names).map((name) => idOf({ kind: 'Service', namespace, name })),
  };
}

function ofRoute({ metadata, spec, status }: GatewayRoute): Facts {
  const targets = entriesOf(spec?.rules)
    .flatMap(({ backendRefs }) => entriesOf(backendRefs))
    .filter(({ group, kind = 'Service' }) => !group && kind === 'Service')
    .map(({ namespace = metadata.namespace ?? '', name = '' }) => idOf({ kind: 'Service', namespace, name }));
  const refusal = entriesOf(status?.parents)
    .flatMap(({ conditions }) => entriesOf(conditions))
    .find(({ type, status: value }) => ['Accepted', 'ResolvedRefs'].includes(type) && value === 'False');
  return {
    health: refusal === undefined ? 'healthy' : 'failing',
    status: String(refusal?.reason ?? ''),
    detail: [spec?.hostnames ?? []].flat().join(', ') || '*',
    targets: distinct(targets),
  };
}

function ofNode(node: Node): Facts {
  const { spec, status } = node;
  const problems = nodeProblems(node);
  const words = problems.map(({ type }) => (type === 'Cordoned' ? 'cordoned' : type));
  return {
    health: problems.some(({ isFault }) => isFault) ? 'failing' : spec?.unschedulable ? 'idle' : 'healthy',
    status: distinct([readinessWord(problems), ...words]).join(', '),
    detail: status?.addresses?.find(({ type }) => type === 'InternalIP')?.address ?? '',
    allocatable: { cpu: milliOf(status?.allocatable?.['cpu']), memory: unitsOf(status?.allocatable?.['memory']) },
  };
}

/** The kinds that have rows, and what an object says of itself. */
export const rowFacts: Readonly<Record<string, (object: never) => Facts>> = {
  Node: ofNode,
  Pod: ofPod,
  Deployment: (object: Deployment) => ofReplicas(object, object.status?.updatedReplicas ?? 0),
  StatefulSet: (object: StatefulSet) => ofReplicas(object),
  ReplicaSet: (object: ReplicaSet) => ofReplicas(object),
  DaemonSet: ({ spec, status }: DaemonSet) =>
    replicated(status?.numberReady ?? 0, status?.desiredNumberScheduled ?? 0, Number.POSITIVE_INFINITY, spec?.template),
  Job: ofJob,
  CronJob: ({ spec }: CronJob) => ({
    health: spec?.suspend ? 'idle' : 'healthy',
    status: spec?.suspend ? 'Suspended' : '',
    detail: spec?.schedule ?? '',
  }),
  Service: ofService,
  Ingress: ofIngress,
  HTTPRoute: ofRoute,
  GRPCRoute: ofRoute,
  PersistentVolumeClaim: ({ spec, status }: PersistentVolumeClaim) => ({
    health: status?.phase === 'Bound' ? 'healthy' : status?.phase === 'Lost' ? 'failing' : 'progressing',
    status: status?.phase ?? '',
    detail: String(spec?.resources?.requests?.['storage'] ?? ''),
  }),
};

function factsOf(object: KubernetesObject): Facts {
  try {
    return rowFacts[object.kind ?? '']!(object as never);
  } catch {
    // A route without a schema may hold anything, and must not end the stream that has all other rows.
    return { health: 'warning', status: 'Unreadable', detail: '' };
  }
}

/** The API does not bound the reasons that a node or a controller writes. */
const maxTextLength = 500;

const rows = new WeakMap<KubernetesObject, Row>();

/** The row of an object by itself, without what other objects add. Computed once for each version. */
export function rowOf(object: KubernetesObject): Row {
  return rows.getOrInsertComputed(object, () => {
    const { status, detail, ...facts } = factsOf(object);
    return {
      id: idOfObject(object),
      ...facts,
      status: status.slice(0, maxTextLength),
      detail: detail.slice(0, maxTextLength),
    };
  });
}
