import { migratorAccount } from '../apimachinery/storage-migration.ts';
import { startFailoverController } from '../node-loss/pods/failover-controller.ts';
import { startMayRunTwiceController } from '../node-loss/pods/may-run-twice-controller.ts';
import { startRespreadController } from '../node-loss/pods/respread-controller.ts';
import { startHorizontalPodAutoscaler } from './autoscaling/horizontal-pod-autoscaler.ts';
import { startTokenCleaner } from './bootstrap/token-cleaner.ts';
import { startCertificateApproving } from './certificates/csr-approving.ts';
import { startCertificateCleaner } from './certificates/csr-cleaner.ts';
import { startCertificateSigning } from './certificates/csr-signing.ts';
import { startPodCertificateCleaner } from './certificates/pod-certificate-cleaner.ts';
import { startServingBundlePublisher } from './certificates/serving-bundle-publisher.ts';
import type { ControllerRow } from './controller-context.ts';
import { startCronJobController } from './cronjob/cronjob-controller.ts';
import { startDaemonSetController } from './daemonset/daemonset-controller.ts';
import { startDeploymentController } from './deployment/deployment-controller.ts';
import { startDeviceTaintEviction } from './device-taints/device-taint-eviction.ts';
import { startDisruptionController } from './disruption/disruption-controller.ts';
import { startEndpointsController } from './endpoints/endpoints-controller.ts';
import { startEndpointSliceController } from './endpointslice/endpointslice-controller.ts';
import { startEndpointSliceMirroring } from './endpointslice/endpointslice-mirroring.ts';
import { startGarbageCollector } from './garbage-collector/garbage-collector.ts';
import { startJobController } from './job/job-controller.ts';
import { startTtlAfterFinishedController } from './job/ttl-after-finished.ts';
import { startNamespaceController } from './namespace/namespace-controller.ts';
import { startNodeIpamController } from './node/node-ipam.ts';
import { startNodeLifecycleController } from './node/node-lifecycle.ts';
import { startTtlController } from './node/node-ttl.ts';
import { startPodGarbageCollector } from './node/pod-garbage.ts';
import { startTaintEvictionController } from './node/taint-eviction.ts';
import { startResourceQuotaController } from './quota/resourcequota-controller.ts';
import { startClusterRoleAggregation } from './rbac/clusterrole-aggregation.ts';
import { startReplicaSetController, startReplicationController } from './replicaset/replica-controller.ts';
import { startResourceClaimController } from './resourceclaim/resource-claim-controller.ts';
import { startServiceCidrController } from './service/service-cidr-controller.ts';
import { startRootCaPublisher } from './serviceaccount/root-ca-publisher.ts';
import { startServiceAccountController } from './serviceaccount/service-accounts.ts';
import { startTokensController } from './serviceaccount/tokens.ts';
import { startStatefulSetController } from './statefulset/statefulset-controller.ts';
import { startStorageVersionMigrator } from './storage-migration/storage-version-migrator.ts';
import { startAttachDetachController } from './volume/attach-detach.ts';
import { startEphemeralVolumeController } from './volume/ephemeral-volumes.ts';
import { startPersistentVolumeBinder } from './volume/persistent-volume-binder.ts';
import { startVolumeExpansion } from './volume/volume-expansion.ts';
import {
  startAttributesClassProtection,
  startClaimProtection,
  startVolumeProtection,
} from './volume/volume-protection.ts';

const row = (
  name: string,
  identity: string,
  workers: number,
  start: ControllerRow['start'],
  eventSource: string = identity,
): ControllerRow => ({ name, identity, workers, start, eventSource });

/** For the controllers that a rollout waits for: the writes of their workers share a batch in the API, and an fsync in the store. */
const rolloutWorkers = 32;

/**
 * Every controller, under kube-controller-manager's name for it, and the service account of kube-system it acts as: the
 * default roles are bound to these accounts.
 */
export const controllerRows: readonly ControllerRow[] = [
  row('serviceaccount-controller', 'service-account-controller', rolloutWorkers, startServiceAccountController),
  row('serviceaccount-token-controller', 'balsa-tokens-controller', 5, startTokensController),
  row('root-ca-certificate-publisher-controller', 'root-ca-cert-publisher', rolloutWorkers, startRootCaPublisher),
  row('replicaset-controller', 'replicaset-controller', rolloutWorkers, startReplicaSetController),
  row('replicationcontroller-controller', 'replication-controller', 5, startReplicationController),
  row('deployment-controller', 'deployment-controller', rolloutWorkers, startDeploymentController),
  row('daemonset-controller', 'daemon-set-controller', 2, startDaemonSetController, 'daemonset-controller'),
  row('statefulset-controller', 'statefulset-controller', 5, startStatefulSetController),
  row('job-controller', 'job-controller', 5, startJobController),
  row('cronjob-controller', 'cronjob-controller', 5, startCronJobController),
  row('ttl-after-finished-controller', 'ttl-after-finished-controller', 5, startTtlAfterFinishedController),
  row('horizontal-pod-autoscaler-controller', 'horizontal-pod-autoscaler', 20, startHorizontalPodAutoscaler),
  row('disruption-controller', 'disruption-controller', 1, startDisruptionController, 'controllermanager'),
  row('clusterrole-aggregation-controller', 'clusterrole-aggregation-controller', 5, startClusterRoleAggregation),
  row(
    'endpointslice-controller',
    'endpointslice-controller',
    rolloutWorkers,
    startEndpointSliceController,
    'endpoint-slice-controller',
  ),
  row(
    'endpointslice-mirroring-controller',
    'endpointslicemirroring-controller',
    5,
    startEndpointSliceMirroring,
    'endpoint-slice-mirroring-controller',
  ),
  row('endpoints-controller', 'endpoint-controller', 5, startEndpointsController),
  row('service-cidr-controller', 'service-cidrs-controller', 5, startServiceCidrController),
  row('node-ipam-controller', 'node-controller', 1, startNodeIpamController, 'cidrAllocator'),
  row('node-lifecycle-controller', 'node-controller', 4, startNodeLifecycleController),
  row('taint-eviction-controller', 'node-controller', 4, startTaintEvictionController, 'taint-eviction-controller'),
  row('failover-controller', 'node-controller', rolloutWorkers, startFailoverController, 'failover-controller'),
  row('respread-controller', 'node-controller', 1, startRespreadController, 'respread-controller'),
  row('may-run-twice-controller', 'node-controller', 5, startMayRunTwiceController),
  row('pod-garbage-collector-controller', 'pod-garbage-collector', 1, startPodGarbageCollector),
  row('ttl-controller', 'ttl-controller', 1, startTtlController),
  row(
    'persistentvolume-binder-controller',
    'persistent-volume-binder',
    1,
    startPersistentVolumeBinder,
    'persistentvolume-controller',
  ),
  row('persistentvolume-attach-detach-controller', 'attachdetach-controller', 5, startAttachDetachController),
  row('persistentvolume-expander-controller', 'expand-controller', 1, startVolumeExpansion, 'volume_expand'),
  row('persistentvolumeclaim-protection-controller', 'pvc-protection-controller', 1, startClaimProtection),
  row('persistentvolume-protection-controller', 'pv-protection-controller', 1, startVolumeProtection),
  row(
    'volumeattributesclass-protection-controller',
    'volumeattributesclass-protection-controller',
    1,
    startAttributesClassProtection,
  ),
  row(
    'ephemeral-volume-controller',
    'ephemeral-volume-controller',
    1,
    startEphemeralVolumeController,
    'ephemeral_volume',
  ),
  row('resourceclaim-controller', 'resource-claim-controller', 5, startResourceClaimController, 'resource_claim'),
  row('device-taint-eviction-controller', 'device-taint-eviction-controller', 4, startDeviceTaintEviction),
  row('storage-version-migrator-controller', migratorAccount, 2, startStorageVersionMigrator),
  row('certificatesigningrequest-approving-controller', 'certificate-controller', 5, startCertificateApproving),
  row('certificatesigningrequest-signing-controller', 'certificate-controller', 5, startCertificateSigning),
  row('certificatesigningrequest-cleaner-controller', 'certificate-controller', 1, startCertificateCleaner),
  row('podcertificaterequest-cleaner-controller', 'podcertificaterequestcleaner', 1, startPodCertificateCleaner),
  row(
    'kube-apiserver-serving-clustertrustbundle-publisher-controller',
    'kube-apiserver-serving-clustertrustbundle-publisher',
    1,
    startServingBundlePublisher,
  ),
  row('token-cleaner-controller', 'token-cleaner', 1, startTokenCleaner),
  row('resourcequota-controller', 'resourcequota-controller', 5, startResourceQuotaController),
  row('namespace-controller', 'namespace-controller', 5, startNamespaceController),
  row(
    'garbage-collector-controller',
    'generic-garbage-collector',
    10,
    startGarbageCollector,
    'garbage-collector-controller',
  ),
];
