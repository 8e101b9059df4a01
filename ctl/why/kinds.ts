import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import { own } from '../../daemon/lib/own-keys.ts';
import { checkClaim, claimState } from './checks/claim.ts';
import { checkConditions } from './checks/conditions.ts';
import { checkFinalizers } from './checks/finalizers.ts';
import { checkBackendTlsPolicy, checkGateway, checkListenerSet, checkRoute } from './checks/gateway.ts';
import { checkIngress, ingressState } from './checks/ingress.ts';
import { checkCronJob, checkJob, jobState } from './checks/jobs.ts';
import { checkNamespace } from './checks/namespace.ts';
import { checkBudget, checkNode, nodeState } from './checks/node.ts';
import { checkPod, podState } from './checks/pod.ts';
import { checkService, serviceState } from './checks/service.ts';
import {
  checkDaemonSet,
  checkDeployment,
  checkReplicaSet,
  checkStatefulSet,
  workloadState,
} from './checks/workloads.ts';
import type { Facts } from './facts.ts';
import type { Check } from './walk.ts';

interface Kind {
  readonly check: Check<never>;
  /** A few words for the first line. */
  readonly state?: (object: never, facts: Facts) => string;
  /** `check` also explains an object that is being deleted. */
  readonly checksDeletion?: boolean;
}

/** By `group/Kind`. Any other kind is judged by its conditions. */
const kinds: Readonly<Record<string, Kind>> = {
  '/Pod': { check: checkPod, state: podState, checksDeletion: true },
  '/Service': { check: checkService, state: serviceState },
  '/PersistentVolumeClaim': { check: checkClaim, state: claimState },
  '/Node': { check: checkNode, state: nodeState },
  '/Namespace': { check: checkNamespace, checksDeletion: true },
  'apps/Deployment': { check: checkDeployment, state: workloadState },
  'apps/ReplicaSet': { check: checkReplicaSet, state: workloadState },
  'apps/StatefulSet': { check: checkStatefulSet, state: workloadState },
  'apps/DaemonSet': { check: checkDaemonSet, state: workloadState },
  'batch/Job': { check: checkJob, state: jobState },
  'batch/CronJob': { check: checkCronJob },
  'policy/PodDisruptionBudget': { check: checkBudget },
  'networking.k8s.io/Ingress': { check: checkIngress, state: ingressState },
  'gateway.networking.k8s.io/Gateway': { check: checkGateway },
  'gateway.networking.k8s.io/HTTPRoute': { check: checkRoute },
  'gateway.networking.k8s.io/GRPCRoute': { check: checkRoute },
  'gateway.networking.k8s.io/TLSRoute': { check: checkRoute },
  'gateway.networking.k8s.io/TCPRoute': { check: checkRoute },
  'gateway.networking.k8s.io/ListenerSet': { check: checkListenerSet },
  'gateway.networking.k8s.io/BackendTLSPolicy': { check: checkBackendTlsPolicy },
};

const kindOf = ({ apiVersion = '', kind }: KubernetesObject): Kind =>
  own(kinds, `${apiVersion.includes('/') ? apiVersion.split('/')[0] : ''}/${kind}`) ?? { check: checkConditions };

export const checkObject: Check<KubernetesObject> = (object, walk) => {
  const { check, checksDeletion } = kindOf(object);
  return object.metadata?.deletionTimestamp && !checksDeletion
    ? checkFinalizers(object, walk)
    : check(object as never, walk);
};

export const stateOf = (object: KubernetesObject, facts: Facts): string =>
  object.metadata?.deletionTimestamp ? 'being deleted' : (kindOf(object).state?.(object as never, facts) ?? '');
