import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { own } from '../../daemon/lib/own-keys.ts';
import { checkAutoscaler } from './checks/autoscaler.ts';
import { checkClaim, claimState } from './checks/claim.ts';
import { withComponents } from './checks/components.ts';
import { checkApiService, checkConditions } from './checks/conditions.ts';
import { checkFinalizers } from './checks/finalizers.ts';
import { checkBackendTlsPolicy, checkGateway, checkListenerSet, checkRoute } from './checks/gateway.ts';
import { checkCertificateDates } from './checks/health-rules.ts';
import { checkIngress, ingressState } from './checks/ingress.ts';
import { checkCronJob, checkJob, jobState } from './checks/jobs.ts';
import { checkNamespace } from './checks/namespace.ts';
import { checkBudget, checkNode, nodeState } from './checks/node.ts';
import { checkPod, podState } from './checks/pod.ts';
import { checkOwner, checkRelated, ownerState } from './checks/related.ts';
import { checkRelease, checkRestOfRelease, followChartRelease, releaseState } from './checks/release.ts';
import { checkService, serviceState } from './checks/service.ts';
import { checkVolume } from './checks/volume.ts';
import { checkWarnings } from './checks/warning-events.ts';
import {
  checkDaemonSet,
  checkDeployment,
  checkHealth,
  checkReplicaSet,
  checkStatefulSet,
  workloadState,
} from './checks/workloads.ts';
import { isFault, isMild, isRootFault, isSymptom } from './explanation.ts';
import type { Facts } from './facts.ts';
import { checkDroppedFields } from './implausible/dropped-fields.ts';
import { checkNextRun, withPlausibility } from './implausible/index.ts';
import { withOddUnits } from './implausible/units.ts';
import { allOf, type Check, findingsOf, ifSound } from './walk.ts';

interface Kind {
  readonly check: Check<never>;
  /** Describes `check`, for the list of what was checked. */
  readonly covers: string;
  /** A few words for the first line. */
  readonly state?: (object: never, facts: Facts) => string;
  /** `check` also explains an object that is being deleted. */
  readonly checksDeletion?: boolean;
}

/** By `group/Kind`. */
const kinds: Readonly<Record<string, Kind>> = {
  '/Pod': {
    check: withPlausibility(checkPod),
    covers: 'containers, probes, node and references',
    state: podState,
    checksDeletion: true,
  },
  '/Service': { check: checkService, covers: 'endpoints and port names', state: serviceState },
  '/PersistentVolumeClaim': { check: checkClaim, covers: 'binding and free space', state: claimState },
  '/PersistentVolume': { check: checkVolume, covers: 'phase' },
  '/Node': { check: checkNode, covers: 'conditions, taints and components', state: nodeState },
  '/Namespace': { check: checkNamespace, covers: 'contents', checksDeletion: true },
  'apps/Deployment': { check: checkDeployment, covers: 'rollout and pods', state: workloadState },
  'apps/ReplicaSet': { check: checkReplicaSet, covers: 'pods', state: workloadState },
  'apps/StatefulSet': { check: checkStatefulSet, covers: 'rollout and pods', state: workloadState },
  'apps/DaemonSet': { check: checkDaemonSet, covers: 'rollout and pods', state: workloadState },
  'batch/Job': { check: checkJob, covers: 'conditions and pods', state: jobState },
  'batch/CronJob': { check: ifSound(checkCronJob, checkNextRun), covers: 'latest Jobs and template' },
  'autoscaling/HorizontalPodAutoscaler': { check: checkAutoscaler, covers: 'target and conditions' },
  'policy/PodDisruptionBudget': { check: checkBudget, covers: 'allowed evictions' },
  'networking.k8s.io/Ingress': {
    check: checkIngress,
    covers: 'class, rules, TLS Secrets and backends',
    state: ingressState,
  },
  'apiregistration.k8s.io/APIService': { check: checkApiService, covers: 'availability' },
  'helm.sh/Release': { check: checkRelease, covers: 'state and objects', state: releaseState },
  'helm.cattle.io/HelmChart': { check: allOf(checkConditions, followChartRelease), covers: 'conditions and release' },
  'gateway.networking.k8s.io/Gateway': { check: checkGateway, covers: 'class and listeners' },
  'gateway.networking.k8s.io/HTTPRoute': { check: checkRoute, covers: 'parents and backends' },
  'gateway.networking.k8s.io/GRPCRoute': { check: checkRoute, covers: 'parents and backends' },
  'gateway.networking.k8s.io/TLSRoute': { check: checkRoute, covers: 'parents and backends' },
  'gateway.networking.k8s.io/TCPRoute': { check: checkRoute, covers: 'parents and backends' },
  'gateway.networking.k8s.io/ListenerSet': { check: checkListenerSet, covers: 'parent and listeners' },
  'gateway.networking.k8s.io/BackendTLSPolicy': { check: checkBackendTlsPolicy, covers: 'conditions' },
};

const otherKind: Kind = { check: checkConditions, covers: 'only its conditions, if it has any' };
const ownerKind: Kind = {
  check: checkOwner,
  covers: 'its conditions and the objects that it owns',
  state: ownerState,
};

function kindOf({ apiVersion = '', kind }: KubernetesObject): Kind {
  const group = apiVersion.includes('/') ? apiVersion.split('/')[0]! : '';
  const mayOwn = kind === 'ReplicationController' || (group.includes('.') && !group.endsWith('.k8s.io'));
  return own(kinds, `${group}/${kind}`) ?? (mayOwn ? ownerKind : otherKind);
}

export const checkObject: Check<KubernetesObject> = (object, walk) => {
  const { check, covers, checksDeletion } = kindOf(object);
  if (object.metadata?.deletionTimestamp)
    return checksDeletion ? check(object as never, walk) : checkFinalizers(object, walk);
  const { facts, start } = walk;
  facts.record(`${object.kind}: ${covers}`);
  const ofKind = withComponents(object, findingsOf(check(object as never, walk)), walk);
  const found = [
    ...ofKind.map((finding) => withOddUnits(finding, object)),
    ...checkHealth(object, ofKind, walk),
    ...checkCertificateDates(object, ofKind, facts),
  ];
  if (!facts.thorough) return found;
  const fails = found.some((finding) => isFault(finding) && isSymptom(finding)) && !found.some(isRootFault);
  const closer = { ...walk, suspicion: fails ? 'down' : walk.suspicion } as const;
  const ofManifest = [
    ...checkDroppedFields(object, closer),
    ...(object === start ? checkRestOfRelease(object, found, closer) : []),
  ];
  // The warnings of an object with a fault of its own are symptoms.
  if (found.some((finding) => isFault(finding) && !('path' in finding))) return [...found, ...ofManifest];
  return [
    ...checkWarnings(object, found, facts),
    ...found,
    ...ofManifest,
    ...(object === start && found.every(isMild) ? facts.optionally(() => checkRelated(object, walk)) : []),
  ];
};

export const stateOf = (object: KubernetesObject, facts: Facts): string =>
  object.metadata?.deletionTimestamp ? 'being deleted' : (kindOf(object).state?.(object as never, facts) ?? '');
