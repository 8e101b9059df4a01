// What becomes of every field of the workload, storage and network kinds, and of every option. fields.test.ts keeps it complete.
// After a change to a row with a text, run: node --import=tsx scripts/generate-limits-docs.ts

/** Names, separated by spaces, under the name of their API type or under `options`. */
type Fields = Readonly<Record<string, string>>;

export interface Row {
  /**
   * - `honoured`: a component acts on it or, in a status, writes it.
   * - `refused`, `reported`: the user is told that it cannot be honoured, as `how` says.
   * - `dropped`: the API does not store it, as upstream's does not by default.
   * - `stored`: it is for another program to read or write.
   * - `unset`: a status field that nothing writes.
   * - `ignored`: accepted without effect or word. Only Ingress may have these.
   *
   * A field can have several rows. Unless one says `honoured`, they also cover all that is below the field.
   */
  readonly outcome: 'honoured' | 'refused' | 'reported' | 'dropped' | 'stored' | 'unset' | 'ignored';
  /** A test, or its input or recorded output, that sets or reads all of the fields. */
  readonly test?: string;
  /** For the manual. */
  readonly how?: string;
  readonly fields: Fields;
}

const honoured = (test: string, fields: Fields): Row => ({ outcome: 'honoured', test, fields });
const tested =
  (outcome: Row['outcome']) =>
  (how: string, test: string, fields: Fields): Row => ({ outcome, how, test, fields });
const untested =
  (outcome: Row['outcome']) =>
  (how: string, fields: Fields): Row => ({ outcome, how, fields });
const [refused, reported, dropped] = [tested('refused'), tested('reported'), tested('dropped')];
const [stored, unset] = [untested('stored'), untested('unset')];

const unit = (path: string): string => `daemon/${path}.test.ts`;
const controller = (path: string): string => unit(`controllers/${path}`);
const integration = (name: string): string => `test/integration/${name}.test.ts`;
/** Pods that test/integration/kubelet/recorded-node.test.ts runs, and what a real kubelet made of them. */
const pods = (name: string): string => `test/rigs/differential/node/pods/${name}.yaml`;
const podStatuses = 'test/rigs/differential/recorded/node-containerd-1.6-cgroup1.jsonl';

const fieldEffects = unit('api/resources/field-effects');
const runtimeFeatures = unit('kubelet/runtime/runtime-features');
const volumeManager = unit('kubelet/volumes/volume-manager');
const binder = controller('volume/persistent-volume-binder');
const inTreeVolumes = `awsElasticBlockStore azureDisk azureFile cephfs cinder fc flexVolume flocker gcePersistentDisk glusterfs iscsi
  photonPersistentDisk portworxVolume quobyte rbd scaleIO storageos vsphereVolume`;

const podRows: readonly Row[] = [
  honoured(pods('environment'), {
    PodSpec:
      'containers dnsConfig dnsPolicy enableServiceLinks hostAliases hostIPC hostNetwork hostPID hostname subdomain',
    PodDNSConfig: 'nameservers options searches',
    PodDNSConfigOption: 'name value',
    HostAlias: 'hostnames ip',
    Container: 'args command env envFrom image name ports stdin stdinOnce tty workingDir',
    ContainerPort: 'containerPort hostIP hostPort name protocol',
    EnvVar: 'name value valueFrom',
    EnvVarSource: 'configMapKeyRef fieldRef resourceFieldRef secretKeyRef',
    EnvFromSource: 'configMapRef prefix secretRef',
    ConfigMapKeySelector: 'key name optional',
    SecretKeySelector: 'key name optional',
    ConfigMapEnvSource: 'name optional',
    SecretEnvSource: 'name optional',
    Probe: 'grpc tcpSocket',
    GRPCAction: 'port service',
    TCPSocketAction: 'port',
  }),
  honoured(pods('lifecycle'), {
    PodSpec:
      'activeDeadlineSeconds ephemeralContainers initContainers readinessGates restartPolicy terminationGracePeriodSeconds',
    PodReadinessGate: 'conditionType',
    Container: `lifecycle livenessProbe readinessProbe restartPolicy restartPolicyRules startupProbe terminationMessagePath
      terminationMessagePolicy`,
    EphemeralContainer: 'env image name securityContext targetContainerName volumeMounts',
    ContainerRestartRule: 'action exitCodes',
    ContainerRestartRuleOnExitCodes: 'operator values',
    Lifecycle: 'postStart preStop',
    LifecycleHandler: 'exec httpGet sleep',
    Probe: `exec failureThreshold httpGet initialDelaySeconds periodSeconds successThreshold terminationGracePeriodSeconds
      timeoutSeconds`,
    ExecAction: 'command',
    HTTPGetAction: 'host httpHeaders path port scheme',
    HTTPHeader: 'name value',
    SleepAction: 'seconds',
  }),
  honoured(pods('resources'), {
    PodSpec: 'overhead resources runtimeClassName',
    Container: 'resizePolicy resources',
    ContainerResizePolicy: 'resourceName restartPolicy',
    ResourceRequirements: 'limits requests',
    ResourceFieldSelector: 'containerName divisor resource',
  }),
  honoured(pods('security'), {
    PodSpec: 'hostnameOverride securityContext setHostnameAsFQDN shareProcessNamespace',
    PodSecurityContext: `appArmorProfile runAsGroup runAsNonRoot runAsUser seLinuxOptions seccompProfile supplementalGroups sysctls`,
    Container: 'securityContext',
    SecurityContext: `allowPrivilegeEscalation appArmorProfile capabilities privileged procMount readOnlyRootFilesystem runAsGroup
      runAsNonRoot runAsUser seLinuxOptions seccompProfile`,
    Capabilities: 'add drop',
    SELinuxOptions: 'level role type user',
    SeccompProfile: 'localhostProfile type',
    Sysctl: 'name value',
  }),
  honoured(pods('volumes'), {
    PodSpec: 'volumes',
    PodSecurityContext: 'fsGroup fsGroupChangePolicy',
    Container: 'volumeMounts',
    VolumeMount: 'mountPath mountPropagation name readOnly subPath subPathExpr',
    EnvVarSource: 'fileKeyRef',
    FileKeySelector: 'key optional path volumeName',
    Volume: 'configMap downwardAPI emptyDir ephemeral hostPath image name persistentVolumeClaim projected secret',
    EmptyDirVolumeSource: 'medium sizeLimit',
    EphemeralVolumeSource: 'volumeClaimTemplate',
    ImageVolumeSource: 'pullPolicy reference',
    PersistentVolumeClaimVolumeSource: 'claimName readOnly',
  }),
  honoured(pods('refused'), { PodSpec: 'os', PodOS: 'name', AppArmorProfile: 'localhostProfile type' }),
  honoured(podStatuses, {
    PodStatus: 'conditions hostIP hostIPs message observedGeneration phase podIP podIPs qosClass reason startTime',
    PodCondition: 'lastTransitionTime message observedGeneration reason status type',
    HostIP: 'ip',
    PodIP: 'ip',
    ContainerStatus:
      'allocatedResources containerID image imageID lastState name ready resources restartCount started state volumeMounts',
    ContainerState: 'running terminated waiting',
    ContainerStateRunning: 'startedAt',
    ContainerStateTerminated: 'containerID exitCode finishedAt message reason startedAt',
    ContainerStateWaiting: 'message reason',
    VolumeMountStatus: 'mountPath name readOnly recursiveReadOnly',
  }),
  honoured(unit('kubelet/kubelet'), {
    Container: 'imagePullPolicy',
    PodStatus: 'allocatedResources containerStatuses initContainerStatuses resources',
  }),
  honoured(unit('kubelet/container-fields'), {
    EphemeralContainer: `args command envFrom imagePullPolicy stdin stdinOnce terminationMessagePath terminationMessagePolicy tty
      volumeDevices workingDir`,
    PodStatus: 'ephemeralContainerStatuses',
    TCPSocketAction: 'host',
  }),
  honoured(integration('kubelet/registry'), { PodSpec: 'imagePullSecrets', LocalObjectReference: 'name' }),
  honoured(integration('kubelet/kubelet-features'), {
    PodSpec: 'hostUsers',
    PodSecurityContext: 'supplementalGroupsPolicy',
    Container: 'volumeDevices',
    VolumeDevice: 'devicePath name',
    VolumeMount: 'recursiveReadOnly',
    Lifecycle: 'stopSignal',
    ContainerStatus: 'stopSignal user',
    ContainerUser: 'linux',
    LinuxContainerUser: 'gid supplementalGroups uid',
  }),
  honoured(unit('kubelet/volumes/certificates/projections'), {
    VolumeProjection: 'clusterTrustBundle podCertificate',
    ClusterTrustBundleProjection: 'labelSelector name optional path signerName user',
    PodCertificateProjection:
      'certificateChainPath credentialBundlePath keyPath keyType maxExpirationSeconds signerName user userAnnotations',
  }),
  honoured(unit('kubelet/probes/handlers'), { GRPCAction: 'mode', HTTPGetAction: 'protocol' }),
  honoured(volumeManager, {
    ConfigMapVolumeSource: 'defaultMode defaultUser items name optional',
    SecretVolumeSource: 'defaultMode defaultUser items optional secretName',
    KeyToPath: 'key mode path user',
    DownwardAPIVolumeSource: 'defaultMode defaultUser items',
    DownwardAPIVolumeFile: 'fieldRef mode path resourceFieldRef user',
    ObjectFieldSelector: 'apiVersion fieldPath',
    ProjectedVolumeSource: 'defaultMode defaultUser sources',
    VolumeProjection: 'configMap downwardAPI secret serviceAccountToken',
    ConfigMapProjection: 'items name optional',
    SecretProjection: 'items name optional',
    DownwardAPIProjection: 'items',
    ServiceAccountTokenProjection: 'audience expirationSeconds path user',
    EmptyDirVolumeSource: 'mode',
    HostPathVolumeSource: 'path type',
  }),
  honoured(fieldEffects, {
    PodSpec: 'automountServiceAccountToken priorityClassName serviceAccount serviceAccountName',
    PodAffinityTerm: 'matchLabelKeys mismatchLabelKeys',
    TopologySpreadConstraint: 'matchLabelKeys',
  }),
  honoured(unit('scheduler/scheduler'), {
    PodSpec: 'affinity nodeSelector preemptionPolicy priority schedulerName schedulingGates topologySpreadConstraints',
    PodSchedulingGate: 'name',
    PodStatus: 'nominatedNodeName',
    Affinity: 'nodeAffinity podAffinity podAntiAffinity',
    NodeAffinity: 'requiredDuringSchedulingIgnoredDuringExecution',
    NodeSelector: 'nodeSelectorTerms',
    NodeSelectorTerm: 'matchExpressions matchFields',
    NodeSelectorRequirement: 'key operator values',
    PodAffinity: 'requiredDuringSchedulingIgnoredDuringExecution',
    PodAntiAffinity: 'requiredDuringSchedulingIgnoredDuringExecution',
    PodAffinityTerm: 'labelSelector namespaceSelector namespaces topologyKey',
    TopologySpreadConstraint:
      'labelSelector maxSkew minDomains nodeAffinityPolicy nodeTaintsPolicy topologyKey whenUnsatisfiable',
  }),
  honoured(unit('scheduler/plugins/scores'), {
    NodeAffinity: 'preferredDuringSchedulingIgnoredDuringExecution',
    PodAffinity: 'preferredDuringSchedulingIgnoredDuringExecution',
    PodAntiAffinity: 'preferredDuringSchedulingIgnoredDuringExecution',
    PreferredSchedulingTerm: 'preference weight',
    WeightedPodAffinityTerm: 'podAffinityTerm weight',
  }),
  honoured(controller('node/node-lifecycle'), {
    PodSpec: 'tolerations',
    Toleration: 'effect key operator tolerationSeconds',
  }),
  honoured(controller('daemonset/daemonset-controller'), { Toleration: 'value' }),
  honoured(unit('kubelet/devices/dynamic-resources'), {
    PodSpec: 'resourceClaims',
    PodResourceClaim: 'name resourceClaimTemplateName',
    ResourceRequirements: 'claims',
    ResourceClaim: 'name request',
  }),
  honoured(controller('resourceclaim/resource-claim-controller'), {
    PodResourceClaim: 'resourceClaimName',
    PodStatus: 'resourceClaimStatuses',
    PodResourceClaimStatus: 'name resourceClaimName',
  }),

  refused(
    'before containerd 2: the event `FailedCreatePodSandBox`, if it is `false`',
    integration('kubelet/kubelet-features'),
    {
      PodSpec: 'hostUsers',
    },
  ),
  refused(
    'before containerd 2: the pod fails as `SupplementalGroupsPolicyNotSupported`, if it is `Strict`',
    runtimeFeatures,
    {
      PodSecurityContext: 'supplementalGroupsPolicy',
    },
  ),
  refused('before containerd 2: `CreateContainerConfigError`, if it is `Enabled`', runtimeFeatures, {
    VolumeMount: 'recursiveReadOnly',
  }),
  refused('with Docker, or CRI-O before 1.33: `CreateContainerError`', runtimeFeatures, { Lifecycle: 'stopSignal' }),
  refused('on a host without AppArmor the pod fails as `AppArmor`', pods('refused'), {
    PodSecurityContext: 'appArmorProfile',
    SecurityContext: 'appArmorProfile',
  }),
  refused('the API forbids them, as upstream does', fieldEffects, {
    EphemeralContainer:
      'lifecycle livenessProbe ports readinessProbe resizePolicy resources restartPolicy restartPolicyRules startupProbe',
  }),
  refused('the hook fails with an event, as upstream', unit('kubelet/container-fields'), {
    LifecycleHandler: 'tcpSocket',
  }),
  reported('the event `FieldIgnored`, unless the node [applies labels](kubelet.md#pods)', runtimeFeatures, {
    PodSecurityContext: 'seLinuxOptions',
    SecurityContext: 'seLinuxOptions',
  }),
  reported('the event `FieldIgnored`', runtimeFeatures, {
    PodSpec: 'schedulingGroup',
    PodSecurityContext: 'windowsOptions',
    SecurityContext: 'windowsOptions',
  }),
  dropped('their feature gates are off', fieldEffects, {
    PodSpec: 'evictionResponders',
    Container: 'hostCgroupNamespace',
    EphemeralContainer: 'hostCgroupNamespace',
    SecurityContext: 'cgroupOptions',
    VolumeMount: 'bindMountOptions',
    DeploymentSpec: 'scheduling',
    JobSpec: 'scheduling',
    PodFailurePolicyRule: 'name',
    CSINodeSpec: 'driverRegistrations',
  }),
  refused('their feature gates are off; `podNetwork: Default` is dropped', fieldEffects, {
    PodSpec: 'podNetwork',
    SeccompProfile: 'oci',
  }),
  unset('their feature gates are off, as upstream', {
    PodStatus: 'volumeStatuses',
    PersistentVolumeClaimStatus: 'healthStatus',
    CSINodeStatus: 'storageHealth',
  }),
  unset('they belong to features that Balsa lacks', {
    PodStatus: 'extendedResourceClaimStatus extraNodeAllocatableResources',
    ContainerStatus: 'allocatedResourcesStatus',
    VolumeMountStatus: 'volumeStatus',
  }),
  unset('conditions and `exitCode` say the same', {
    PodStatus: 'resize',
    PodCondition: 'lastProbeTime',
    ContainerStateTerminated: 'signal',
  }),
];

const workloadRows: readonly Row[] = [
  honoured(controller('replicaset/replica-controller'), {
    ReplicaSetSpec: 'minReadySeconds replicas selector template',
    ReplicaSetStatus: 'availableReplicas conditions fullyLabeledReplicas observedGeneration readyReplicas replicas',
    ReplicationControllerSpec: 'replicas selector template',
    ReplicationControllerStatus: 'conditions',
  }),
  honoured(controller('deployment/deployment-controller'), {
    DeploymentSpec: 'paused progressDeadlineSeconds replicas revisionHistoryLimit selector strategy template',
    DeploymentStrategy: 'rollingUpdate type',
    RollingUpdateDeployment: 'maxSurge maxUnavailable',
    DeploymentStatus:
      'availableReplicas collisionCount conditions observedGeneration readyReplicas replicas updatedReplicas',
  }),
  honoured(controller('statefulset/statefulset-controller'), {
    StatefulSetSpec: `persistentVolumeClaimRetentionPolicy podManagementPolicy replicas selector serviceName template updateStrategy
      volumeClaimTemplates`,
    StatefulSetPersistentVolumeClaimRetentionPolicy: 'whenDeleted whenScaled',
    StatefulSetUpdateStrategy: 'rollingUpdate type',
    RollingUpdateStatefulSetStrategy: 'partition',
    StatefulSetStatus: 'conditions currentReplicas currentRevision updateRevision',
  }),
  honoured(controller('daemonset/daemonset-controller'), {
    DaemonSetSpec: 'selector template updateStrategy',
    DaemonSetUpdateStrategy: 'rollingUpdate type',
    RollingUpdateDaemonSet: 'maxSurge maxUnavailable',
    DaemonSetStatus:
      'currentNumberScheduled desiredNumberScheduled numberAvailable numberMisscheduled numberReady updatedNumberScheduled',
  }),
  honoured(controller('job/job-controller'), {
    JobSpec: `activeDeadlineSeconds backoffLimit backoffLimitPerIndex completionMode completions parallelism podFailurePolicy
      podReplacementPolicy selector suspend template`,
    PodFailurePolicy: 'rules',
    PodFailurePolicyRule: 'action onExitCodes',
    PodFailurePolicyOnExitCodesRequirement: 'operator values',
    JobStatus:
      'active completedIndexes completionTime conditions failed failedIndexes ready startTime succeeded uncountedTerminatedPods',
    UncountedTerminatedPods: 'failed succeeded',
  }),
  honoured(controller('job/job-indexes'), {
    PodFailurePolicyRule: 'onPodConditions',
    PodFailurePolicyOnPodConditionsPattern: 'status type',
    SuccessPolicyRule: 'succeededCount succeededIndexes',
  }),
  honoured(controller('cronjob/cronjob-controller'), {
    JobSpec: 'ttlSecondsAfterFinished',
    CronJobSpec: 'concurrencyPolicy jobTemplate schedule startingDeadlineSeconds suspend timeZone',
    CronJobStatus: 'active lastScheduleTime lastSuccessfulTime',
  }),
  honoured(controller('workload-fields'), {
    ReplicaSetStatus: 'terminatingReplicas',
    ReplicationControllerSpec: 'minReadySeconds',
    ReplicationControllerStatus: 'availableReplicas fullyLabeledReplicas observedGeneration readyReplicas replicas',
    DeploymentSpec: 'minReadySeconds',
    DeploymentStatus: 'terminatingReplicas unavailableReplicas',
    StatefulSetSpec: 'minReadySeconds ordinals revisionHistoryLimit',
    StatefulSetOrdinals: 'start',
    RollingUpdateStatefulSetStrategy: 'maxUnavailable',
    StatefulSetStatus: 'availableReplicas collisionCount observedGeneration readyReplicas replicas updatedReplicas',
    DaemonSetSpec: 'minReadySeconds revisionHistoryLimit',
    DaemonSetStatus: 'collisionCount numberUnavailable observedGeneration',
    JobSpec: 'managedBy maxFailedIndexes successPolicy',
    SuccessPolicy: 'rules',
    PodFailurePolicyOnExitCodesRequirement: 'containerName',
    JobStatus: 'terminating',
    CronJobSpec: 'failedJobsHistoryLimit successfulJobsHistoryLimit',
  }),
  honoured(fieldEffects, { JobSpec: 'manualSelector' }),
  stored('no controller acts on it, as upstream', { PodTemplate: 'template' }),
  unset('as upstream', { DaemonSetStatus: 'conditions' }),
];

const storageRows: readonly Row[] = [
  honoured(binder, {
    PersistentVolumeClaimSpec:
      'accessModes resources selector storageClassName volumeAttributesClassName volumeMode volumeName',
    VolumeResourceRequirements: 'requests',
    PersistentVolumeClaimStatus:
      'accessModes allocatedResources capacity conditions currentVolumeAttributesClassName phase',
    PersistentVolumeClaimCondition: 'lastTransitionTime message status type',
    PersistentVolumeSpec: `accessModes capacity claimRef hostPath persistentVolumeReclaimPolicy volumeAttributesClassName volumeMode`,
    PersistentVolumeStatus: 'lastPhaseTransitionTime phase reason',
    StorageClass: 'mountOptions parameters provisioner reclaimPolicy volumeBindingMode',
  }),
  honoured(controller('volume/volume-protection'), { PersistentVolumeClaimCondition: 'reason' }),
  honoured(unit('scheduler/volumes/bind-volumes'), { VolumeNodeAffinity: 'required' }),
  honoured(unit('scheduler/scheduler'), {
    PodSpec: 'nodeName',
    PersistentVolumeSpec: 'nodeAffinity storageClassName',
    StorageClass: 'allowedTopologies',
    TopologySelectorTerm: 'matchLabelExpressions',
    TopologySelectorLabelRequirement: 'key values',
    CSIDriverSpec: 'preventPodSchedulingIfMissing storageCapacity',
    CSIStorageCapacity: 'capacity maximumVolumeSize nodeTopology storageClassName',
  }),
  honoured(unit('volumes/directories/node/reclaim'), { PersistentVolumeStatus: 'message' }),
  honoured(fieldEffects, { StorageClass: 'allowVolumeExpansion' }),
  honoured(integration('kubelet/kubelet-features'), {
    PersistentVolumeSpec: 'local mountOptions',
    LocalVolumeSource: 'fsType path',
  }),
  honoured(unit('kubelet/volumes/nfs'), {
    Volume: 'nfs',
    PersistentVolumeSpec: 'nfs',
    NFSVolumeSource: 'path readOnly server',
  }),
  honoured(unit('kubelet/csi/csi-volumes'), {
    Volume: 'csi',
    VolumeError: 'errorCode',
    CSIVolumeSource: 'driver fsType nodePublishSecretRef readOnly volumeAttributes',
    PersistentVolumeSpec: 'csi',
    CSIPersistentVolumeSource:
      'driver fsType nodeExpandSecretRef nodePublishSecretRef nodeStageSecretRef volumeAttributes volumeHandle',
    SecretReference: 'name namespace',
    PersistentVolumeClaimStatus: 'allocatedResourceStatuses',
    PodSecurityContext: 'seLinuxChangePolicy',
    CSIDriverSpec: `nodeAllocatableUpdatePeriodSeconds requiresRepublish seLinuxMount serviceAccountTokenInSecrets tokenRequests
      volumeLifecycleModes`,
    TokenRequest: 'audience expirationSeconds',
  }),
  honoured('test/integration/storage/csi-objects.ts', { CSIDriverSpec: 'fsGroupPolicy podInfoOnMount' }),
  honoured(integration('storage/csi'), { VolumeAttachmentStatus: 'attachmentMetadata' }),
  honoured(unit('kubelet/csi/csi-node'), {
    CSINodeSpec: 'drivers',
    CSINodeDriver: 'allocatable name nodeID topologyKeys',
    VolumeNodeResources: 'count',
  }),
  honoured(controller('volume/attach-detach'), {
    CSIDriverSpec: 'attachRequired',
    VolumeAttachmentSpec: 'attacher nodeName source',
    VolumeAttachmentSource: 'persistentVolumeName',
    VolumeAttachmentStatus: 'attachError attached',
    VolumeError: 'message time',
  }),

  refused('the event `FailedMount`; use a CSI driver', volumeManager, {
    Volume: `${inTreeVolumes} gitRepo`,
    PersistentVolumeSpec: inTreeVolumes,
  }),
  refused(
    'by local-path, as is `volumeMode: Block`, unless the source is a claim or a backup: the event `ProvisioningFailed`. A CSI provisioner reads them',
    binder,
    {
      PersistentVolumeClaimSpec: 'dataSource dataSourceRef selector volumeAttributesClassName',
    },
  ),
  reported(
    'with `Recycle`, or `Delete` without a provisioner, the data stays: the event `VolumeFailedRecycle` or `VolumeFailedDelete`',
    binder,
    {
      PersistentVolumeSpec: 'persistentVolumeReclaimPolicy',
    },
  ),
  refused('local-path knows only `path`, `enforceSize` and `replicas`: the event `ProvisioningFailed`', binder, {
    StorageClass: 'parameters',
  }),
  reported(
    'on a directory, [some](storage.md#mount-options) have no effect: the event `UnsupportedMountOption`. A local-path class with those makes no volume',
    integration('kubelet/kubelet-features'),
    {
      PersistentVolumeSpec: 'mountOptions',
    },
  ),
  refused('a `dataSourceRef` to another namespace', fieldEffects, {
    PersistentVolumeClaimSpec: 'dataSourceRef',
  }),
  stored('for the sidecars of a CSI driver', {
    VolumeResourceRequirements: 'limits',
    PersistentVolumeClaimStatus: 'modifyVolumeStatus',
    PersistentVolumeClaimCondition: 'lastProbeTime',
    CSIPersistentVolumeSource: 'controllerExpandSecretRef controllerPublishSecretRef readOnly',
    VolumeAttachmentSource: 'inlineVolumeSpec',
    VolumeAttachmentStatus: 'detachError',
    VolumeAttributesClass: 'driverName parameters',
  }),
];

const networkRows: readonly Row[] = [
  honoured(unit('proxy/service-port-rules'), {
    ServiceSpec: `clusterIP clusterIPs externalIPs externalTrafficPolicy healthCheckNodePort internalTrafficPolicy
      loadBalancerSourceRanges ports sessionAffinity sessionAffinityConfig type`,
    ServicePort: 'name nodePort port protocol',
    SessionAffinityConfig: 'clientIP',
    ClientIPConfig: 'timeoutSeconds',
    ServiceStatus: 'loadBalancer',
    LoadBalancerStatus: 'ingress',
    LoadBalancerIngress: 'ip ipMode',
    EndpointSlice: 'addressType endpoints ports',
    Endpoint: 'addresses conditions hints nodeName',
    EndpointConditions: 'ready serving terminating',
    EndpointHints: 'forNodes forZones',
    ForNode: 'name',
    ForZone: 'name',
    'discovery.EndpointPort': 'name port protocol',
  }),
  honoured(controller('endpointslice/endpointslice-controller'), {
    ServiceSpec: 'selector',
    ServicePort: 'targetPort',
    Endpoint: 'targetRef zone',
    Endpoints: 'subsets',
    EndpointSubset: 'addresses notReadyAddresses ports',
    EndpointAddress: 'ip nodeName targetRef',
    EndpointPort: 'name port protocol',
  }),
  honoured(controller('endpointslice/topology-hints'), { ServiceSpec: 'trafficDistribution' }),
  honoured(controller('workload-fields'), {
    ServiceSpec: 'publishNotReadyAddresses',
    ServicePort: 'appProtocol',
    EndpointAddress: 'hostname',
    EndpointPort: 'appProtocol',
    'discovery.EndpointPort': 'appProtocol',
  }),
  honoured(unit('api/resources/service-allocation'), { ServiceSpec: 'ipFamilies ipFamilyPolicy' }),
  honoured(fieldEffects, { ServiceSpec: 'allocateLoadBalancerNodePorts' }),
  honoured(unit('dns/records'), { ServiceSpec: 'externalName', Endpoint: 'hostname' }),
  honoured(unit('loadbalancer/load-balancer'), { ServiceSpec: 'loadBalancerClass loadBalancerIP' }),
  honoured(unit('loadbalancer/node-balancer'), {
    ServiceStatus: 'conditions',
    LoadBalancerIngress: 'ports',
    PortStatus: 'port protocol',
  }),
  stored('for other load balancers to write', { PortStatus: 'error' }),
  honoured(integration('network/network-policy'), {
    NetworkPolicySpec: 'egress ingress podSelector policyTypes',
    NetworkPolicyEgressRule: 'ports to',
    NetworkPolicyIngressRule: 'from ports',
    NetworkPolicyPeer: 'ipBlock namespaceSelector podSelector',
    NetworkPolicyPort: 'endPort port protocol',
    IPBlock: 'cidr except',
  }),
  honoured(controller('service/service-cidr-controller'), {
    ServiceCIDRSpec: 'cidrs',
    ServiceCIDRStatus: 'conditions',
  }),
  honoured(unit('api/bootstrap/ip-addresses'), {
    IPAddressSpec: 'parentRef',
    ParentReference: 'group name namespace resource',
  }),
  honoured(unit('ingress/routing'), {
    IngressSpec: 'defaultBackend ingressClassName rules tls',
    IngressBackend: 'service',
    IngressServiceBackend: 'name port',
    ServiceBackendPort: 'name number',
    IngressRule: 'host http',
    HTTPIngressRuleValue: 'paths',
    HTTPIngressPath: 'backend path pathType',
    IngressTLS: 'hosts secretName',
    IngressClassSpec: 'controller',
  }),
  honoured(integration('ingress/ingress'), {
    IngressStatus: 'loadBalancer',
    IngressLoadBalancerStatus: 'ingress',
    IngressLoadBalancerIngress: 'ip',
  }),

  reported('the event `UnsupportedBackend`; the path is not served', unit('ingress/routing'), {
    IngressBackend: 'resource',
  }),
  dropped('from every write', fieldEffects, { Endpoint: 'deprecatedTopology' }),
  stored('for other load balancers and Ingress controllers to write', {
    LoadBalancerIngress: 'hostname',
    IngressLoadBalancerIngress: 'hostname ports',
  }),
  reported(
    'the event `UnsupportedParameters`, on each Ingress of the class',
    integration('ingress/ingress-annotations'),
    {
      IngressClassSpec: 'parameters',
    },
  ),
];

const options = (test: string, names: string): Row => honoured(test, { options: names });

const optionRows: readonly Row[] = [
  options('test/harness/test-node.ts', 'dataDir nodeIp nodeName runDir'),
  options(
    integration('daemon/options'),
    `tlsSan apiPort kubeletPort storeClientPort storePeerPort controlPort apiRelayPort proxyHealthPort ingressMetricsPort
    podCidr serviceCidr nodeIpv6 nodeCidrMaskSize nodePortRange clusterDomain clusterDns cniBinDir maxPods offlineStart podLogsDir
    allowedUnsafeSysctls maxRequestsInflight maxMutatingRequestsInflight shutdownDelayDuration auditPolicyFile auditLogPath
    anonymousAuth tokenAuthFile oidcIssuerUrl oidcClientId oidcCaFile oidcUsernameClaim oidcUsernamePrefix oidcGroupsClaim
    oidcGroupsPrefix oidcRequiredClaim oidcSigningAlgs authenticationTokenWebhookConfigFile authorizationMode
    authorizationWebhookConfigFile nodeStartupGracePeriod logLevel encryptionProviderConfig ingressBindAddress nodeportAddresses
    loadBalancerExtraIp`,
  ),
  options(integration('installation/upgrade-guard'), 'remoteUpgrade'),
  options(
    integration('daemon/hardening'),
    `enableAdmissionPlugins disableAdmissionPlugins admissionControlConfigFile authenticationConfig authorizationConfig
    auditLogMaxsize auditLogMaxbackup auditLogMaxage`,
  ),
  options(integration('trust/cis-profile'), 'profile'),
  options(integration('trust/lost-disk'), 'serviceAccountIssuer'),
  options(integration('cluster/k3s-config'), 'k3sConfig'),
  options(integration('cluster/cluster-servers'), 'tokenFile serverTokenFile'),
  options(integration('cluster/cluster'), 'join token podManifestPath nodeMonitorGracePeriod nodeMonitorPeriod'),
  options(integration('daemon/disable'), 'disable externalCniConfDir externalCniBinDir'),
  options(integration('cluster/cluster-servers'), 'certificateLifetime'),
  options('test/rigs/hosts/selinux.ts', 'selinux'),
  options(integration('daemon/evidence'), 'notifyUrl notifyFormat clusterName heartbeatUrl'),
  options(integration('kubelet/shared-shims'), 'sharedShims'),
  options(integration('cluster/cluster-image-sharing'), 'copyImages'),
  options(unit('kubelet/node/eviction'), 'evictionBackupAllowance'),
  options(integration('cluster/cluster-host'), 'bindAddress tlsMinVersion snapshotter defaultRuntime'),
  options(integration('daemon/defaults'), 'nodeLabel nodeTaint nodeExternalIp resolvConf manifestsDir imagesDir'),
  options(integration('cluster/chaos'), 'apiAddress'),
  options(integration('cluster/cluster-etcd'), 'storeEndpoints'),
  options(integration('ingress/ingress'), 'ingressHttpPort ingressHttpsPort loadBalancerPool'),
  options(
    integration('ingress/ingress'),
    'ingressTrustedProxies ingressProxyProtocol ingressAccessLog ingressNginxClass ingressExclusiveHosts',
  ),
  options(integration('ingress/ingress'), 'ingressTraefikClass ingressDefaultCertificate ingressRedirectHttps'),
  options(integration('ingress/trust-settings'), 'ingressNodes strictNamespaces maxRoutesPerNamespace'),
  options(unit('traefik/traefik-switch'), 'ingressController'),
  options(integration('ingress/ingress'), 'acmeEmail acmeServer acmeCaFile'),
  options(integration('network/network-host'), 'proxyMode'),
  options(integration('kubelet/host-containerd'), 'containerRuntimeEndpoint'),
  options(unit('kubelet/runtime/docker/docker'), 'docker'),
  options(integration('daemon/options'), 'defaultNotReadyTolerationSeconds defaultUnreachableTolerationSeconds'),
  options(integration('daemon/options'), 'nodeStatusUpdateFrequency'),
  options(unit('node-loss/pods/failover-controller'), 'fastFailover'),
  options(unit('api/k3s-names'), 'k3sNames'),
  options(
    integration('kubelet/registry'),
    `registryAuthFile privateRegistry disableDefaultRegistryEndpoint imageCredentialProviderConfig
    imageCredentialProviderBinDir`,
  ),
  options(
    integration('kubelet/kubelet-limits'),
    `systemReserved kubeReserved podMaxPids evictionHard evictionSoft evictionSoftGracePeriod evictionMaxPodGracePeriod
    evictionPressureTransitionPeriod containerLogMaxSize containerLogMaxFiles`,
  ),
  options(unit('kubelet/components/node-resources'), 'swapBehavior'),
  options(unit('kubelet/pods/sysctls'), 'defaultPodSysctls'),
  options(unit('node/components'), 'role'),
  options(unit('api/registry/storage-limit'), 'maxStoredBytes'),
  options(unit('api/history/history'), 'historyRetention historyMaxBytes'),
  options(unit('api/http/request-timeout'), 'requestTimeout'),
  options(unit('external-etcd/client-options'), 'etcdCafile etcdCertfile etcdKeyfile'),
  options(unit('kubelet/runtime/other-runtimes'), 'cgroupDriver'),
  options(unit('kubelet/node/graceful-shutdown'), 'shutdownGracePeriod shutdownGracePeriodCriticalPods'),
  options(unit('kubelet/node/eviction'), 'evictionMinimumReclaim'),
  options(unit('kubelet/images/images'), 'imageGcHighThreshold imageGcLowThreshold minimumImageTtlDuration'),
  options(
    controller('node/options'),
    'nodeEvictionRate secondaryNodeEvictionRate unhealthyZoneThreshold largeClusterSizeThreshold terminatedPodGcThreshold',
  ),
  options(
    integration('store/snapshot-s3'),
    'etcdS3Endpoint etcdS3Bucket etcdS3Folder etcdS3CredentialsFile etcdS3EndpointCa etcdS3Retention',
  ),
  options(unit('config/backup-config'), 'backupConfig'),
  options(unit('snapshots/snapshot-schedule'), 'snapshotPasswordFile'),
  options(unit('snapshots/s3/s3'), 'etcdS3Region etcdS3BucketLookupType etcdS3Timeout'),
  options('test/integration/network/matrix/networks.ts', 'podRouting'),
  options(integration('network/network-host'), 'trustedCidrs'),
  options('test/integration/network/matrix/cloud-provider.ts', 'cloudProvider providerId'),
  options('test/stacks/wireguard.test.ts', 'networkEncryption'),
  options(integration('cluster/cluster-plugins'), 'pluginDir'),
];

export const rows: readonly Row[] = [...podRows, ...workloadRows, ...storageRows, ...networkRows, ...optionRows];

/** Each field of a row, as its type and its name. */
export const fieldsOf = ({ fields }: Row): (readonly [type: string, name: string])[] =>
  Object.entries(fields).flatMap(([type, names]) => names.split(/\s+/).map((name) => [type, name] as const));
