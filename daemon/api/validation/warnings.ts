import { equalJson } from '../../apimachinery/json-value.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { StatefulSet } from '../../apimachinery/types/apps-v1.ts';
import type { CronJob, Job, JobSpec } from '../../apimachinery/types/batch-v1.ts';
import type {
  Endpoints,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  PodTemplate,
  PodTemplateSpec,
  Secret,
  Service,
} from '../../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import type { Ingress } from '../../apimachinery/types/networking-v1.ts';
import type { RuntimeClass } from '../../apimachinery/types/node-v1.ts';
import type { StorageClass } from '../../apimachinery/types/storage-v1.ts';
import { fastFailoverAnnotation } from '../../node-loss/rules/fast-failover-annotation.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { warnOfAddress, warnOfRange } from './address-warnings.ts';
import { warnOfReservedName, warnOfWebhooks } from './admissionregistration/reserved.ts';
import { keyPairProblem } from './core/key-pair-warnings.ts';
import { warnOfLabel, warnOfLabels, warnOfTerm } from './core/node-label-warnings.ts';
import { podWarnings, templateWarnings, warnOfPodName } from './core/pod-warnings.ts';
import { warnOfClaim, warnOfSource } from './core/volume-warnings.ts';
import { deviceTaintRuleWarnings } from './resource/device-taint-rules.ts';

type Warn = (object: never, old: never | undefined) => string[];

const betaStorageClass = 'volume.beta.kubernetes.io/storage-class';
const betaMountOptions = 'volume.beta.kubernetes.io/mount-options';
const misplacedFastFailover = `metadata.annotations[${fastFailoverAnnotation}]: has no effect here; put it into the annotations of the pod template`;

/** Returns a workload's warnings: all on create, and on update only if the change is relevant. `names`: its pods are named after it. */
function ofWorkload<T extends KubernetesObject>(warn: (object: T) => string[], names = true): Warn {
  return (object: T, old: T | undefined) => {
    const [value, oldValue] = [object, old].map((one) => one?.metadata?.annotations?.[fastFailoverAnnotation]);
    const misplaced = value === undefined || value === oldValue ? [] : [misplacedFastFailover];
    if (old === undefined) {
      return [
        ...(names ? warnOfPodName(object.metadata!, 'Pod names and hostnames') : []),
        ...misplaced,
        ...warn(object),
      ];
    }
    return object.metadata?.generation === old.metadata?.generation ? misplaced : [...misplaced, ...warn(object)];
  };
}

const ofTemplate = ({ spec }: KubernetesObject & { spec: { template?: PodTemplateSpec } }) =>
  templateWarnings(spec?.template, 'spec.template');

function ofJobSpec(spec: JobSpec | undefined, at: string): string[] {
  const { completionMode, completions = 0, parallelism = 0, template } = spec ?? {};
  const isHuge = completionMode === 'Indexed' && completions > 100_000 && parallelism > 10_000;
  const why =
    'In Indexed Jobs with a number of completions higher than 10^5 and a parallelism higher than 10^4, Kubernetes might not be able to track completedIndexes when a big number of indexes fail';
  return [...(isHuge ? [`${at}: ${why}`] : []), ...templateWarnings(template, `${at}.template`)];
}

function ofStatefulSet(set: StatefulSet): string[] {
  const { volumeClaimTemplates = [], revisionHistoryLimit = 0 } = set.spec ?? {};
  return [
    ...ofTemplate(set as never),
    ...volumeClaimTemplates.flatMap(({ spec }, index) => warnOfClaim(spec, `spec.volumeClaimTemplates[${index}]`)),
    ...(revisionHistoryLimit < 0
      ? ['spec.revisionHistoryLimit: a negative value retains all historical revisions; a value >= 0 is recommended']
      : []),
  ];
}

function ofService({ metadata, spec }: Service): string[] {
  const warnings: string[] = [];
  if (metadata.annotations?.['service.kubernetes.io/topology-aware-hints'] !== undefined) {
    warnings.push(
      'annotation service.kubernetes.io/topology-aware-hints is deprecated, please use service.kubernetes.io/topology-mode instead',
    );
  }
  const { externalIPs = [], clusterIPs = [], loadBalancerIP, loadBalancerSourceRanges = [] } = spec;
  const isHeadless = spec.type === 'ClusterIP' && spec.clusterIP === 'None';
  warnings.push(...clusterIPs.flatMap((address, index) => warnOfAddress(address, `spec.clusterIPs[${index}]`)));
  if (isHeadless) {
    if (loadBalancerIP) warnings.push('spec.loadBalancerIP is ignored for headless services');
    if (externalIPs.length > 0) warnings.push('spec.externalIPs is ignored for headless services');
    if (spec.sessionAffinity !== 'None') warnings.push('spec.SessionAffinity is ignored for headless services');
  }
  warnings.push(...externalIPs.flatMap((address, index) => warnOfAddress(address, `spec.externalIPs[${index}]`)));
  if (externalIPs.length > 0 && !isHeadless && spec.type !== 'ExternalName') {
    warnings.push('spec.externalIPs is deprecated and may no longer be implemented in some clusters');
  }
  warnings.push(
    ...warnOfAddress(loadBalancerIP, 'spec.loadBalancerIP'),
    ...loadBalancerSourceRanges.flatMap((range, index) =>
      warnOfRange(range, `spec.loadBalancerSourceRanges[${index}]`),
    ),
  );
  if (spec.type === 'ExternalName' && externalIPs.length > 0) {
    warnings.push('spec.externalIPs is ignored when spec.type is "ExternalName"');
  }
  if (spec.type !== 'ExternalName' && spec.externalName) {
    warnings.push('spec.externalName is ignored when spec.type is not "ExternalName"');
  }
  if (spec.trafficDistribution === 'PreferClose') {
    warnings.push('spec.trafficDistribution: "PreferClose" is deprecated; use "PreferSameZone"');
  }
  return warnings;
}

function ofIngress({ metadata, spec }: Ingress): string[] {
  if (metadata.annotations?.['kubernetes.io/ingress.class'] === undefined || spec.ingressClassName !== undefined)
    return [];
  return ['annotation "kubernetes.io/ingress.class" is deprecated, please use \'spec.ingressClassName\' instead'];
}

function ofAnnotations({ metadata }: KubernetesObject, messages: Readonly<Record<string, string>>): string[] {
  return Object.entries(messages).flatMap(([key, why]) =>
    metadata?.annotations?.[key] === undefined ? [] : [`metadata.annotations[${key}]: ${why}`],
  );
}

const useStorageClassName = 'deprecated since v1.8; use "storageClassName" attribute instead';

function ofVolume(volume: PersistentVolume): string[] {
  const { spec } = volume;
  const terms = spec.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  return [
    ...ofAnnotations(volume, {
      [betaStorageClass]: useStorageClassName,
      [betaMountOptions]: 'deprecated since v1.31; use "mountOptions" attribute instead',
    }),
    ...(spec.persistentVolumeReclaimPolicy === 'Recycle'
      ? [
          'spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. Instead, the recommended approach is to use dynamic provisioning.',
        ]
      : []),
    ...terms.flatMap((term, index) => warnOfTerm(term, `spec.nodeAffinity.required.nodeSelectorTerms[${index}]`)),
    ...warnOfSource(spec, 'spec').filter((warning) => !warning.startsWith('spec.flocker')),
  ];
}

const ofStorageClass = ({ allowedTopologies = [] }: StorageClass): string[] =>
  allowedTopologies.flatMap(({ matchLabelExpressions = [] }, index) =>
    matchLabelExpressions.flatMap(({ key }, place) =>
      warnOfLabel(key, `allowedTopologies[${index}].matchLabelExpressions[${place}].key`),
    ),
  );

function ofNode({ spec }: Node): string[] {
  return [
    ...(spec.externalID ? ['spec.externalID: this field is deprecated, and is unused by Kubernetes'] : []),
    ...(spec.podCIDRs ?? []).flatMap((range, index) => warnOfRange(range, `spec.podCIDRs[${index}]`)),
  ];
}

function ofSecret({ type, data = {} }: Secret): string[] {
  if (type !== 'kubernetes.io/tls') return [];
  const text = (key: string) => Buffer.from(data[key] ?? '', 'base64').toString();
  const problem = keyPairProblem(text('tls.crt'), text('tls.key'));
  return problem === undefined ? [] : [problem];
}

const sliceControllers = ['endpointslice-controller.k8s.io', 'endpointslicemirroring-controller.k8s.io'];

function ofEndpointSlice({ metadata, addressType, endpoints }: EndpointSlice, old?: EndpointSlice): string[] {
  const warnings =
    old === undefined && addressType === 'FQDN' ? ['spec.addressType: FQDN endpoints are deprecated'] : [];
  if (sliceControllers.includes(metadata.labels?.['endpointslice.kubernetes.io/managed-by'] ?? '')) return warnings;
  const addresses = (endpoints ?? []).flatMap(({ addresses = [] }, index) =>
    addresses.flatMap((address, place) => warnOfAddress(address, `endpoints[${index}].addresses[${place}]`)),
  );
  return [...warnings, ...addresses];
}

const byResource: Readonly<Record<string, Warn>> = {
  '/persistentvolumeclaims': (claim: PersistentVolumeClaim) => [
    ...ofAnnotations(claim, { [betaStorageClass]: useStorageClassName }),
    ...warnOfClaim(claim.spec, 'spec'),
  ],
  '/persistentvolumes': ofVolume,
  '/nodes': ofNode,
  'resource.k8s.io/devicetaintrules': deviceTaintRuleWarnings,
  '/endpoints': ({ subsets = [] }: Endpoints) =>
    subsets.flatMap((subset, index) =>
      (['addresses', 'notReadyAddresses'] as const).flatMap((list) =>
        (subset[list] ?? []).flatMap(({ ip }, place) => warnOfAddress(ip, `subsets[${index}].${list}[${place}].ip`)),
      ),
    ),
  // Pod updates get no warnings, because they rarely come from a person.
  '/pods': (pod: Pod, old: Pod | undefined) => (old === undefined ? podWarnings(pod) : []),
  '/podtemplates': ({ template }: PodTemplate, old?: PodTemplate) =>
    equalJson(template, old?.template) ? [] : templateWarnings(template, 'template'),
  '/replicationcontrollers': ofWorkload(ofTemplate),
  '/secrets': ofSecret,
  '/serviceaccounts': (account: KubernetesObject) =>
    ofAnnotations(account, {
      'kubernetes.io/enforce-mountable-secrets':
        'deprecated in v1.32+; prefer separate namespaces to isolate access to mounted secrets',
    }),
  '/services': ofService,
  'admissionregistration.k8s.io/mutatingadmissionpolicies': warnOfReservedName,
  'admissionregistration.k8s.io/mutatingadmissionpolicybindings': warnOfReservedName,
  'admissionregistration.k8s.io/mutatingwebhookconfigurations': warnOfWebhooks,
  'admissionregistration.k8s.io/validatingadmissionpolicies': warnOfReservedName,
  'admissionregistration.k8s.io/validatingadmissionpolicybindings': warnOfReservedName,
  'admissionregistration.k8s.io/validatingwebhookconfigurations': warnOfWebhooks,
  'apps/daemonsets': ofWorkload(ofTemplate, false),
  'apps/deployments': ofWorkload(ofTemplate),
  'apps/replicasets': ofWorkload(ofTemplate),
  'apps/statefulsets': ofWorkload(ofStatefulSet, false),
  'batch/cronjobs': ofWorkload(({ spec }: CronJob) => ofJobSpec(spec.jobTemplate.spec, 'spec.jobTemplate.spec')),
  'batch/jobs': ofWorkload(({ spec }: Job) => ofJobSpec(spec, 'spec')),
  'discovery.k8s.io/endpointslices': ofEndpointSlice,
  'networking.k8s.io/ingresses': ofIngress,
  'node.k8s.io/runtimeclasses': ({ scheduling }: RuntimeClass) =>
    warnOfLabels(scheduling?.nodeSelector, 'scheduling.nodeSelector'),
  'storage.k8s.io/storageclasses': ofStorageClass,
};

/** Finalizers of the system itself need no domain. */
const systemFinalizers = new Set(['foregroundDeletion', 'orphan', 'kubernetes']);

/** Warns about a custom resource's new finalizers whose names could collide with others'. */
export function customFinalizerWarnings(object: KubernetesObject, old: KubernetesObject | undefined): string[] {
  const before = old?.metadata?.finalizers ?? [];
  return [...new Set(object.metadata?.finalizers)]
    .filter((name) => !before.includes(name) && !name.includes('/') && !systemFinalizers.has(name))
    .sort()
    .map((name) => {
      const path = name.includes('.') ? ' including a path (/)' : '';
      return `metadata.finalizers: ${JSON.stringify(name)}: prefer a domain-qualified finalizer name${path} to avoid accidental conflicts with other finalizer writers`;
    });
}

/** Returns the function that produces a resource's warnings for accepted writes. */
export function warningsOf({ group, resource }: Resource): NonNullable<ResourceDescriptor['warnings']> {
  return (byResource[`${group}/${resource}`] as ResourceDescriptor['warnings']) ?? (() => []);
}
