/** Admission plug-ins, by kube-apiserver's names, that are on unless `--disable-admission-plugins` names them. */
export const defaultAdmissionPlugins = [
  'NamespaceLifecycle',
  'LimitRanger',
  'ServiceAccount',
  'TaintNodesByCondition',
  'PodSecurity',
  'Priority',
  'DefaultTolerationSeconds',
  'DefaultStorageClass',
  'StorageObjectInUseProtection',
  'PersistentVolumeClaimResize',
  'RuntimeClass',
  'CertificateApproval',
  'CertificateSigning',
  'ClusterTrustBundleAttest',
  'CertificateSubjectRestriction',
  'DefaultIngressClass',
  'PodTopologyLabels',
  'NodeDeclaredFeatureValidator',
  'PodResizeValidator',
  'MutatingAdmissionPolicy',
  'MutatingAdmissionWebhook',
  'ValidatingAdmissionPolicy',
  'ValidatingAdmissionWebhook',
  'ResourceQuota',
] as const;

/** The plugins that are off unless `--enable-admission-plugins` names them. */
export const optionalAdmissionPlugins = [
  'AlwaysPullImages',
  'DenyServiceExternalIPs',
  'EventRateLimit',
  'OwnerReferencesPermissionEnforcement',
] as const;

/** The plugins that cannot be turned off: without NodeRestriction, one node could change every other node and its volumes. */
export const requiredAdmissionPlugins = ['NodeRestriction'] as const;
