import { dns1123Label, dns1123Subdomain, pathSegment } from '../../apimachinery/name-syntax.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import { formatIp, parseIp } from '../../lib/ip.ts';
import { ipErrors } from './addresses.ts';
import * as policies from './admissionregistration/admission-policies.ts';
import { withReservedNames } from './admissionregistration/reserved.ts';
import * as webhooks from './admissionregistration/webhooks.ts';
import {
  validateCrdStatus,
  validateCustomResourceDefinition,
  validateCustomResourceDefinitionUpdate,
} from './apiextensions/crds.ts';
import { validateApiService, validateApiServiceStatus } from './apiregistration/api-services.ts';
import { validateStatefulSet, validateStatefulSetUpdate } from './apps/stateful-sets.ts';
import * as workloadStatus from './apps/workload-status.ts';
import * as workloads from './apps/workloads.ts';
import * as autoscaling from './autoscaling/autoscaling.ts';
import { validateJobStatus } from './batch/job-status.ts';
import * as batch from './batch/jobs.ts';
import * as requests from './certificates/certificate-requests.ts';
import { validatePodCertificateStatus } from './certificates/pod-certificate-status.ts';
import * as podCertificates from './certificates/pod-certificates.ts';
import { validateTrustBundle, validateTrustBundleUpdate } from './certificates/trust-bundles.ts';
import { validateLease } from './coordination/leases.ts';
import * as data from './core/data.ts';
import * as endpoints from './core/endpoints.ts';
import * as events from './core/events.ts';
import * as core from './core/nodes.ts';
import * as claims from './core/persistent-volume-claims.ts';
import * as volumes from './core/persistent-volumes.ts';
import * as pod from './core/pod.ts';
import { validatePodStatusUpdate } from './core/pod-status.ts';
import * as podSubresources from './core/pod-subresources.ts';
import { validatePodUpdate } from './core/pod-update.ts';
import * as quotas from './core/quotas.ts';
import * as service from './core/service.ts';
import type { Errors } from './field-error.ts';
import * as flowcontrol from './flowcontrol/flowcontrol.ts';
import * as ingresses from './networking/ingresses.ts';
import * as networking from './networking/networking.ts';
import { validateRuntimeClass, validateRuntimeClassUpdate } from './node/runtime-classes.ts';
import type { NameCheck } from './object-meta.ts';
import { validateDisruptionBudget, validateDisruptionStatus } from './policy/disruption-budgets.ts';
import * as rbac from './rbac/rbac.ts';
import { validateResourceClaimStatus } from './resource/device-allocation.ts';
import { validateDeviceTaintRule, validateDeviceTaintRuleStatus } from './resource/device-taint-rules.ts';
import * as devices from './resource/devices.ts';
import * as slices from './resource/resource-slices.ts';
import { validatePriorityClass, validatePriorityClassUpdate } from './scheduling/priority-classes.ts';
import * as storage from './storage/storage.ts';
import * as migrations from './storagemigration/migrations.ts';

type Validate = (object: never, errors: Errors) => void;
/** `writer`: the user whose request it is. */
type ValidateUpdate = (object: never, old: never, errors: Errors, writer?: string) => void;

/** The rules of a kind, beyond those of all metadata. */
export interface KindRules {
  /** Default: a DNS-1123 subdomain. */
  readonly name?: NameCheck;
  /** This kind's finalizers need no domain prefix. */
  readonly anyFinalizer?: true;
  /** How a write of the status checks the metadata, where that is unlike other kinds. */
  readonly statusChecks?: 'names too' | 'no finalizers';
  readonly validate?: Validate;
  /** Validates an update of the object itself. Default: `validate` of the new object. */
  readonly validateUpdate?: ValidateUpdate;
  readonly validateStatusUpdate?: ValidateUpdate;
  readonly subresources?: Readonly<Record<string, ValidateUpdate>>;
}

const ipName: NameCheck = (name) => {
  if (ipErrors(name).length > 0) return ipErrors(name);
  const canonical = formatIp(parseIp(name)!);
  return canonical === name ? [] : [`must be in canonical form ("${canonical}")`];
};

const rules: Readonly<Record<string, KindRules>> = {
  '/configmaps': { validate: data.validateConfigMap, validateUpdate: data.validateConfigMapUpdate },
  '/endpoints': { validate: endpoints.validateEndpoints },
  '/events': { name: pathSegment, anyFinalizer: true, validate: events.validateEvent },
  '/limitranges': { validate: quotas.validateLimitRange },
  '/namespaces': {
    name: dns1123Label,
    validate: core.validateNamespace,
    validateStatusUpdate: core.validateNamespaceStatus,
    subresources: { finalize: core.validateNamespaceFinalize },
  },
  '/nodes': {
    validate: core.validateNode,
    validateUpdate: core.validateNodeUpdate,
    validateStatusUpdate: core.validateNodeStatusUpdate,
  },
  '/persistentvolumeclaims': {
    validate: claims.validatePersistentVolumeClaim,
    validateUpdate: claims.validatePersistentVolumeClaimUpdate,
    validateStatusUpdate: claims.validatePersistentVolumeClaimStatus,
  },
  '/persistentvolumes': {
    validate: volumes.validatePersistentVolume,
    validateUpdate: volumes.validatePersistentVolumeUpdate,
  },
  '/pods': {
    validate: pod.validatePod,
    validateUpdate: validatePodUpdate,
    validateStatusUpdate: validatePodStatusUpdate,
    subresources: {
      ephemeralcontainers: podSubresources.validateEphemeralUpdate,
      resize: podSubresources.validatePodResize,
    },
  },
  '/podtemplates': { validate: workloads.validatePodTemplateObject },
  '/replicationcontrollers': {
    validate: workloads.validateReplicationController,
    validateStatusUpdate: workloadStatus.validateReplicationControllerStatus,
  },
  '/resourcequotas': {
    validate: quotas.validateResourceQuota,
    validateUpdate: quotas.validateResourceQuotaUpdate,
    validateStatusUpdate: quotas.validateResourceQuotaStatus,
  },
  '/secrets': { validate: data.validateSecret, validateUpdate: data.validateSecretUpdate },
  '/services': {
    name: dns1123Label,
    validate: service.validateService,
    validateUpdate: service.validateServiceUpdate,
    validateStatusUpdate: service.validateServiceStatus,
  },
  'admissionregistration.k8s.io/mutatingwebhookconfigurations': withReservedNames(webhooks.validateWebhooks),
  'admissionregistration.k8s.io/mutatingadmissionpolicies': withReservedNames(policies.validateMutatingPolicy),
  'admissionregistration.k8s.io/mutatingadmissionpolicybindings': withReservedNames(policies.validateMutatingBinding),
  'admissionregistration.k8s.io/validatingadmissionpolicies': {
    ...withReservedNames(policies.validateAdmissionPolicy),
    validateStatusUpdate: policies.validatePolicyStatus,
  },
  'admissionregistration.k8s.io/validatingadmissionpolicybindings': withReservedNames(policies.validatePolicyBinding),
  'admissionregistration.k8s.io/validatingwebhookconfigurations': withReservedNames(webhooks.validateWebhooks),
  'apiextensions.k8s.io/customresourcedefinitions': {
    validate: validateCustomResourceDefinition,
    validateUpdate: validateCustomResourceDefinitionUpdate,
    validateStatusUpdate: validateCrdStatus,
  },
  'apiregistration.k8s.io/apiservices': {
    name: pathSegment,
    validate: validateApiService,
    validateStatusUpdate: validateApiServiceStatus,
  },
  'apps/controllerrevisions': {
    validate: workloads.validateControllerRevision,
    validateUpdate: workloads.validateControllerRevisionUpdate,
  },
  'apps/daemonsets': {
    validate: workloads.validateDaemonSet,
    validateUpdate: workloads.validateDaemonSetUpdate,
    validateStatusUpdate: workloadStatus.validateDaemonSetStatus,
  },
  'apps/deployments': {
    validate: workloads.validateDeployment,
    validateUpdate: workloads.validateDeploymentUpdate,
    validateStatusUpdate: workloadStatus.validateDeploymentStatus,
  },
  'apps/replicasets': {
    validate: workloads.validateReplicaSet,
    validateUpdate: workloads.validateReplicaSetUpdate,
    validateStatusUpdate: workloadStatus.validateReplicaSetStatus,
  },
  'apps/statefulsets': {
    // A StatefulSet's name becomes part of its pods' host names, so it must be a DNS label.
    name: dns1123Label,
    validate: validateStatefulSet,
    validateUpdate: validateStatefulSetUpdate,
    validateStatusUpdate: workloadStatus.validateStatefulSetStatus,
  },
  'autoscaling/horizontalpodautoscalers': {
    validate: autoscaling.validateAutoscaler,
    validateUpdate: autoscaling.validateAutoscalerUpdate,
    validateStatusUpdate: workloadStatus.validateAutoscalerStatus,
  },
  'autoscaling/v1/horizontalpodautoscalers': {
    validate: autoscaling.validateAutoscalerV1,
    validateUpdate: autoscaling.validateAutoscalerV1Update,
    validateStatusUpdate: workloadStatus.validateAutoscalerStatus,
  },
  'batch/cronjobs': {
    validate: batch.validateCronJob,
    validateUpdate: batch.validateCronJobUpdate,
    statusChecks: 'no finalizers',
  },
  'batch/jobs': {
    validate: batch.validateJob,
    validateUpdate: batch.validateJobUpdate,
    validateStatusUpdate: validateJobStatus,
  },
  'certificates.k8s.io/certificatesigningrequests': {
    name: pathSegment,
    validate: requests.validateCertificateRequest,
    validateUpdate: requests.validateRequestUpdate,
    validateStatusUpdate: requests.validateRequestStatus,
    subresources: { approval: requests.validateRequestApproval },
  },
  'certificates.k8s.io/clustertrustbundles': {
    name: pathSegment,
    validate: validateTrustBundle,
    validateUpdate: validateTrustBundleUpdate,
  },
  'certificates.k8s.io/podcertificaterequests': {
    validate: podCertificates.validatePodCertificateRequest,
    validateUpdate: podCertificates.validatePodCertificateRequestUpdate,
    validateStatusUpdate: validatePodCertificateStatus,
  },
  'coordination.k8s.io/leases': { validate: validateLease },
  'discovery.k8s.io/endpointslices': {
    validate: endpoints.validateEndpointSlice,
    validateUpdate: endpoints.validateEndpointSliceUpdate,
  },
  'events.k8s.io/events': { validate: events.validateNewerEvent, validateUpdate: events.validateNewerEventUpdate },
  'flowcontrol.apiserver.k8s.io/flowschemas': {
    validate: flowcontrol.validateFlowSchema,
    validateStatusUpdate: flowcontrol.validateFlowStatus,
  },
  'flowcontrol.apiserver.k8s.io/prioritylevelconfigurations': {
    validate: flowcontrol.validatePriorityLevel,
    validateStatusUpdate: flowcontrol.validateFlowStatus,
  },
  'networking.k8s.io/ingressclasses': {
    validate: ingresses.validateIngressClass,
    validateUpdate: ingresses.validateIngressClassUpdate,
  },
  'networking.k8s.io/ingresses': {
    validate: ingresses.validateNewIngress,
    validateUpdate: ingresses.validateIngressUpdate,
    validateStatusUpdate: ingresses.validateIngressStatus,
  },
  'networking.k8s.io/ipaddresses': {
    name: ipName,
    validate: networking.validateIpAddress,
    validateUpdate: networking.validateIpAddressUpdate,
  },
  'networking.k8s.io/networkpolicies': {
    validate: networking.validateNetworkPolicy,
    validateUpdate: networking.validateNetworkPolicyUpdate,
  },
  'networking.k8s.io/servicecidrs': {
    validate: networking.validateServiceCidr,
    validateUpdate: networking.validateServiceCidrUpdate,
  },
  'node.k8s.io/runtimeclasses': {
    anyFinalizer: true,
    validate: validateRuntimeClass,
    validateUpdate: validateRuntimeClassUpdate,
  },
  'policy/poddisruptionbudgets': {
    name: pathSegment,
    validate: validateDisruptionBudget,
    validateStatusUpdate: validateDisruptionStatus,
  },
  'rbac.authorization.k8s.io/clusterrolebindings': {
    name: pathSegment,
    validate: rbac.validateClusterRoleBinding,
    validateUpdate: rbac.validateClusterRoleBindingUpdate,
  },
  'rbac.authorization.k8s.io/clusterroles': { name: pathSegment, validate: rbac.validateClusterRole },
  'rbac.authorization.k8s.io/rolebindings': {
    name: pathSegment,
    validate: rbac.validateRoleBinding,
    validateUpdate: rbac.validateRoleBindingUpdate,
  },
  'rbac.authorization.k8s.io/roles': { name: pathSegment, validate: rbac.validateRole },
  'resource.k8s.io/deviceclasses': { validate: devices.validateDeviceClass },
  'resource.k8s.io/devicetaintrules': {
    validate: validateDeviceTaintRule,
    validateStatusUpdate: validateDeviceTaintRuleStatus,
  },
  'resource.k8s.io/resourceclaims': {
    validate: devices.validateResourceClaim,
    validateUpdate: devices.validateResourceClaimUpdate,
    validateStatusUpdate: validateResourceClaimStatus,
  },
  'resource.k8s.io/resourceclaimtemplates': {
    validate: devices.validateResourceClaimTemplate,
    validateUpdate: devices.validateResourceClaimTemplateUpdate,
  },
  'resource.k8s.io/resourceslices': {
    validate: slices.validateResourceSlice,
    validateUpdate: slices.validateResourceSliceUpdate,
  },
  'scheduling.k8s.io/priorityclasses': {
    validate: validatePriorityClass,
    validateUpdate: validatePriorityClassUpdate,
  },
  'storage.k8s.io/csidrivers': { validate: storage.validateCsiDriver, validateUpdate: storage.validateCsiDriverUpdate },
  'storage.k8s.io/csinodes': { validate: storage.validateCsiNode, validateUpdate: storage.validateCsiNodeUpdate },
  'storage.k8s.io/csistoragecapacities': {
    validate: storage.validateStorageCapacity,
    validateUpdate: storage.validateStorageCapacityUpdate,
  },
  'storage.k8s.io/storageclasses': {
    validate: storage.validateStorageClass,
    validateUpdate: storage.validateStorageClassUpdate,
  },
  'storage.k8s.io/volumeattachments': {
    statusChecks: 'names too',
    validate: storage.validateVolumeAttachment,
    validateUpdate: storage.validateVolumeAttachmentUpdate,
    validateStatusUpdate: storage.validateVolumeAttachmentStatus,
  },
  'storage.k8s.io/volumeattributesclasses': {
    validate: storage.validateAttributesClass,
    validateUpdate: storage.validateAttributesClassUpdate,
  },
  'storagemigration.k8s.io/storageversionmigrations': {
    validate: migrations.validateMigration,
    validateUpdate: migrations.validateMigrationUpdate,
    validateStatusUpdate: migrations.validateMigrationStatus,
  },
};

const noRules: KindRules = {};

export function rulesOf({ group, version, resource }: Resource): KindRules {
  return rules[`${group}/${version}/${resource}`] ?? rules[`${group}/${resource}`] ?? noRules;
}

/** The rules' functions see only objects of their own kind: the one cast is here. */
export function runValidate(rule: Validate | undefined, object: KubernetesObject, errors: Errors): void {
  (rule as ((object: KubernetesObject, errors: Errors) => void) | undefined)?.(object, errors);
}

export function runValidateUpdate(
  rule: ValidateUpdate | undefined,
  object: KubernetesObject,
  old: KubernetesObject,
  errors: Errors,
  writer?: string,
): void {
  type Rule = (object: KubernetesObject, old: KubernetesObject, errors: Errors, writer?: string) => void;
  (rule as Rule | undefined)?.(object, old, errors, writer);
}

export { dns1123Subdomain as defaultNameCheck };
