// The features that a pod may need of its node's kubelet.
import { equalJson } from './json-value.ts';
import { containersOf } from './pod-containers.ts';
import type { Container, Node, Pod, Volume } from './types/core-v1.ts';

interface NodeFeature {
  /** The name of its feature gate in Kubernetes. */
  readonly name: string;
  /** Kubelets list it in `status.declaredFeatures`. They do not list every feature. */
  readonly isDeclared?: true;
  /** A kubelet of Kubernetes 1.36, such as Balsa 0.6.0's, lacks it. */
  readonly isNew?: true;
  readonly isUsedBy?: (pod: Pod) => boolean;
  readonly isUsedByUpdate?: (pod: Pod, old: Pod) => boolean;
}

const inContainer = (isUsed: (container: Container) => unknown) => (pod: Pod) => containersOf(pod).some(isUsed);
const inVolume = (isUsed: (volume: Volume) => unknown) => (pod: Pod) => (pod.spec.volumes ?? []).some(isUsed);
const differsIn = (part: (pod: Pod) => unknown) => (pod: Pod, old: Pod) => !equalJson(part(pod), part(old));

const probesOf = (container: Container) => [container.livenessProbe, container.readinessProbe, container.startupProbe];

const usesHttp2 = (container: Container): boolean =>
  [...probesOf(container), container.lifecycle?.postStart, container.lifecycle?.preStop].some(
    (handler) => handler?.httpGet?.protocol === 'HTTP2',
  );

interface Owned {
  readonly user?: number;
  readonly defaultUser?: number;
  readonly items?: readonly { readonly user?: number }[];
}

function namesOwner({ configMap, secret, downwardAPI, projected }: Volume): boolean {
  const projections = (projected?.sources ?? []).flatMap((source): Owned[] => Object.values(source));
  const sources: (Owned | undefined)[] = [configMap, secret, downwardAPI, projected, ...projections];
  return sources.some(
    (one) => (one?.user ?? one?.defaultUser) !== undefined || one?.items?.some(({ user }) => user !== undefined),
  );
}

/** In the order of their names, as the API demands of `declaredFeatures`. */
const features: readonly NodeFeature[] = [
  { name: 'AtomicWriteVolumeUserFields', isNew: true, isUsedBy: inVolume(namesOwner) },
  {
    name: 'ClusterTrustBundleProjection',
    isNew: true,
    isUsedBy: inVolume(({ projected }) => projected?.sources?.some((source) => source.clusterTrustBundle)),
  },
  { name: 'ContainerStopSignals', isNew: true, isUsedBy: inContainer(({ lifecycle }) => lifecycle?.stopSignal) },
  { name: 'EmptyDirVolumeMode', isNew: true, isUsedBy: inVolume(({ emptyDir }) => emptyDir?.mode !== undefined) },
  {
    name: 'GRPCContainerProbeTLS',
    isNew: true,
    isUsedBy: inContainer((container) => probesOf(container).some((probe) => probe?.grpc?.mode === 'TLS')),
  },
  { name: 'H2CContainerProbe', isNew: true, isUsedBy: inContainer(usesHttp2) },
  {
    name: 'InPlacePodLevelResourcesVerticalScaling',
    isDeclared: true,
    isUsedByUpdate: differsIn(({ spec }) => spec.resources ?? null),
  },
  {
    name: 'InPlacePodVerticalScalingInitContainers',
    isDeclared: true,
    isUsedByUpdate: differsIn(({ spec }) =>
      (spec.initContainers ?? []).map(({ restartPolicy, resources = {} }) => restartPolicy === 'Always' || resources),
    ),
  },
  {
    name: 'InPlacePodVerticalScalingMemoryBackedVolumes',
    isDeclared: true,
    isNew: true,
    isUsedByUpdate: differsIn(({ spec }) => (spec.volumes ?? []).map(({ emptyDir }) => emptyDir?.sizeLimit ?? '')),
  },
  {
    name: 'PodCertificateMLDSA',
    isDeclared: true,
    isNew: true,
    isUsedBy: inVolume(({ projected }) =>
      projected?.sources?.some((one) => one.podCertificate?.keyType?.startsWith('MLDSA')),
    ),
  },
  {
    name: 'PodCertificateRequest',
    isNew: true,
    isUsedBy: inVolume(({ projected }) => projected?.sources?.some((source) => source.podCertificate)),
  },
  {
    name: 'RestartAllContainersOnContainerExits',
    isDeclared: true,
    isUsedBy: inContainer(({ restartPolicyRules }) =>
      restartPolicyRules?.some(({ action }) => action === 'RestartAllContainers'),
    ),
  },
];

/** What Balsa's kubelet declares. */
export const declaredFeatures: readonly string[] = features.filter((one) => one.isDeclared).map(({ name }) => name);

export const featuresToRun = (pod: Pod): NodeFeature[] => features.filter(({ isUsedBy }) => isUsedBy?.(pod));

export const featuresToUpdate = (pod: Pod, old: Pod): NodeFeature[] =>
  features.filter(({ isUsedByUpdate }) => isUsedByUpdate?.(pod, old));

/**
 * Balsa 0.6.0 declares nothing, and after a rollback its Node keeps what the newer kubelet has declared. So such a node
 * is judged by its version.
 */
export function hasFeature({ status }: Node, { name, isDeclared, isNew }: NodeFeature): boolean {
  if (status?.nodeInfo?.kubeletVersion?.startsWith('v1.36.')) return !isNew;
  return !isDeclared || (status?.declaredFeatures?.includes(name) ?? false);
}
