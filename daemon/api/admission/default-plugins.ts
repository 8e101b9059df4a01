import type { AuthorizerChain } from '../authorization/authorizer.ts';
import type { RbacAuthorizer } from '../authorization/rbac.ts';
import { selfWrite } from '../bootstrap/bootstrap.ts';
import type { CustomResources } from '../customresources/custom-resources.ts';
import type { Registry } from '../registry/registry.ts';
import type { ClusterAddresses } from './address-owners.ts';
import type { AdmissionPlugin } from './admission.ts';
import type { AdmissionConfig } from './admission-config.ts';
import { alwaysPullImages } from './always-pull-images.ts';
import {
  certificateApproval,
  certificateSigning,
  certificateSubjectRestriction,
  trustBundleAttest,
} from './certificates.ts';
import { claimStatusAccess } from './claim-status-access.ts';
import { refuseTerminating } from './custom-resource-definitions.ts';
import { declaredFeatureValidator } from './declared-features.ts';
import { defaultIngressClass, defaultStorageClass } from './default-classes.ts';
import { defaultServiceAccountToken } from './default-service-account-token.ts';
import { defaultTolerationSeconds, type TolerationSeconds } from './default-tolerations.ts';
import { denyServiceExternalIps } from './deny-service-external-ips.ts';
import { deviceAdminAccess } from './device-admin-access.ts';
import { dnsPodWarnings } from './dns-pods.ts';
import { eventRateLimit } from './event-rate-limit.ts';
import { denyForeignMirrorPods } from './foreign-mirror-pods.ts';
import { helmChartAccess } from './helm-chart-access.ts';
import { helmChartAdoption } from './helm-chart-adoption.ts';
import { helmClaimProtection } from './helm-claim-protection.ts';
import { helmInputs } from './helm-inputs.ts';
import { k3sNames } from './k3s-names.ts';
import { limitRanger } from './limit-ranger.ts';
import { mountableSecrets } from './mountable-secrets.ts';
import { namespaceLifecycle } from './namespace-lifecycle.ts';
import { nodeAddressRestriction } from './node-address-restriction.ts';
import { nodeRestriction } from './node-restriction.ts';
import { olderMembers } from './older-members.ts';
import { ownerReferencesPermission } from './owner-references.ts';
import { podCertificateRestriction, podCertificateSigning } from './pod-certificates.ts';
import { podResizeValidator } from './pod-resize.ts';
import { noPodSecurityConfig } from './pod-security/configuration.ts';
import { podSecurity } from './pod-security/pod-security.ts';
import { policyParamsAccess } from './policy-params-access.ts';
import { priority, priorityClasses } from './priority.ts';
import { rbacEscalation } from './rbac-escalation.ts';
import { replicationRecord } from './replication-record.ts';
import { resourceQuota } from './resource-quota.ts';
import { routeBudget } from './route-budget.ts';
import { runtimeClass } from './runtime-class.ts';
import { serviceAccountAdmission } from './service-account.ts';
import { serviceAddressAccess } from './service-address-access.ts';
import { claimResize, storageObjectInUse } from './storage-protection.ts';
import { taintNodesByCondition } from './taint-nodes.ts';
import { topologyLabels } from './topology-labels.ts';
import { traefikAnnotationWarnings } from './traefik-annotations.ts';
import { type TraefikOptions, traefikObjects } from './traefik-objects.ts';

/** The services that admission plugins use. They are getters, because the chain is built before the services exist. */
export interface AdmissionContext {
  readonly registry: () => Registry;
  readonly customResources: () => CustomResources | undefined;
  readonly rbac: () => RbacAuthorizer;
  readonly authorizer: () => AuthorizerChain;
  /** Names of the plug-ins to add that are off by default. */
  readonly enabled: readonly string[];
  readonly disabled: readonly string[];
  readonly isCis: boolean;
  readonly hasK3sNames: boolean;
  readonly hasOtherPolicyEngine: boolean;
  readonly config: AdmissionConfig;
  readonly hasHelmController: boolean;
  /** 0: no limit. */
  readonly maxRoutesPerNamespace: number;
  readonly tolerationSeconds: TolerationSeconds;
  readonly traefik: TraefikOptions | undefined;
  readonly addresses: () => ClusterAddresses;
  readonly olderServers: () => Promise<string[]>;
  /** Webhooks and policies, which come after the plug-ins that are built in. */
  readonly dynamic: readonly AdmissionPlugin[];
}

/** Steps that upstream has as parts of another plug-in, and that are turned off with it. */
const partOf: Readonly<Record<string, string>> = {
  MountableSecrets: 'ServiceAccount',
  NodeAddressRestriction: 'NodeRestriction',
  PriorityClasses: 'Priority',
  HelmInputs: 'HelmChartAccess',
};

/** The plug-ins that are on, in kube-apiserver's order. */
export function defaultPlugins({
  registry,
  customResources,
  rbac,
  authorizer,
  enabled,
  disabled,
  isCis,
  hasK3sNames,
  hasOtherPolicyEngine,
  config,
  hasHelmController,
  maxRoutesPerNamespace,
  tolerationSeconds,
  traefik,
  addresses,
  olderServers,
  dynamic,
}: AdmissionContext): AdmissionPlugin[] {
  const optional = (plugin: AdmissionPlugin): AdmissionPlugin[] => (enabled.includes(plugin.name) ? [plugin] : []);
  return [
    namespaceLifecycle(registry),
    limitRanger(registry),
    ...(isCis ? [defaultServiceAccountToken(registry)] : []),
    serviceAccountAdmission(registry),
    mountableSecrets(registry),
    nodeRestriction(registry),
    nodeAddressRestriction(registry, addresses),
    podCertificateRestriction(registry, authorizer),
    ...optional(denyForeignMirrorPods),
    taintNodesByCondition,
    ...optional(alwaysPullImages),
    podSecurity(registry, config.PodSecurity ?? noPodSecurityConfig),
    priority(registry),
    priorityClasses(registry),
    defaultTolerationSeconds(tolerationSeconds),
    ...optional(eventRateLimit(config.EventRateLimit ?? [])),
    defaultStorageClass(registry),
    storageObjectInUse,
    ...optional(ownerReferencesPermission(registry, authorizer)),
    claimResize(registry),
    runtimeClass(registry, hasK3sNames),
    certificateApproval(authorizer),
    certificateSigning(authorizer),
    podCertificateSigning(authorizer),
    trustBundleAttest(authorizer),
    certificateSubjectRestriction,
    defaultIngressClass(registry),
    ...optional(denyServiceExternalIps),
    serviceAddressAccess(authorizer),
    topologyLabels(registry),
    declaredFeatureValidator(registry),
    podResizeValidator(registry),
    refuseTerminating(customResources),
    rbacEscalation(rbac, authorizer),
    policyParamsAccess(registry, authorizer),
    deviceAdminAccess(registry),
    claimStatusAccess(authorizer),
    ...(hasHelmController ? [helmChartAdoption(registry)] : []),
    helmChartAccess(registry, authorizer),
    helmInputs(registry, authorizer),
    helmClaimProtection(registry),
    replicationRecord,
    k3sNames(hasK3sNames),
    dnsPodWarnings(registry, hasOtherPolicyEngine),
    traefikAnnotationWarnings(registry),
    ...(traefik ? [traefikObjects(registry, traefik)] : []),
    ...olderMembers(registry, olderServers),
    ...dynamic,
    ...(maxRoutesPerNamespace > 0 ? [routeBudget(registry, maxRoutesPerNamespace)] : []),
    // The last: it charges for what every other step has let through.
    resourceQuota(registry, selfWrite),
  ].filter(({ name }) => !disabled.includes(partOf[name] ?? name));
}
