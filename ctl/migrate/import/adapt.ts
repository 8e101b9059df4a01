// The changes that an import makes to an object, by resource. They remove what applied only to the old cluster's nodes,
// keys and controllers.
//
// - A pod loses its node and its status, and a finished pod only its node. A running pod is
//   nominated for its node's successor. A pod on a cordoned or newly tainted node keeps its node.
// - A workload loses its ready counts, because no pod runs yet.
// - A Service loses ServiceLB's addresses and finalizer, which name the old nodes.
// - A token Secret loses its token, which the old key has signed.
// - A HelmChart gets `helm.balsa.io/adopt-revision`, with which the controller labels the deployed
//   revision as its own. An upgrade would run hooks, and could fetch a newer chart.
// - A HelmChart with a chart of k3s's `static/` gets the archive, and
//   `helm.balsa.io/carried-chart`. The copy stands in only while `spec.chart` is unchanged.

import { carriedChartAnnotation, carriedChartMark } from '../../../daemon/apimachinery/balsa/carried-chart.ts';
import {
  adoptRevisionAnnotation,
  type HelmChart,
  helmControllerName,
  managedByAnnotation,
  unmanagedAnnotation,
  untrustedLabel,
} from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import { isConditionTrue, isPodTerminal } from '../../../daemon/apimachinery/conditions.ts';
import { accountUidAnnotation, tokenSecretType } from '../../../daemon/apimachinery/legacy-token.ts';
import { keyOf } from '../../../daemon/apimachinery/object-key.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { CustomResourceDefinition } from '../../../daemon/apimachinery/types/apiextensions-v1.ts';
import type { DaemonSet, Deployment } from '../../../daemon/apimachinery/types/apps-v1.ts';
import type { Job } from '../../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod, Secret, Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { ResourceClaim } from '../../../daemon/apimachinery/types/resource-v1.ts';
import { daemonsets, nodes } from '../../../daemon/apimachinery/types/resources.ts';
import type { StorageClass } from '../../../daemon/apimachinery/types/storage-v1.ts';
import type { StorageVersionMigration } from '../../../daemon/apimachinery/types/storagemigration-v1.ts';
import { resourceName } from '../../../daemon/client/resource-path.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { localPathProvisioner } from '../../../daemon/volumes/directories/rules/volume.ts';
import { type ClusterExport, objectsOf, type ResourceType } from '../export-file.ts';
import { helmInputTenants, latestRecordOf, type TenantOfInput, valuesSecretsOf } from '../helm-inputs.ts';
import { nodeAddressesOf } from '../traefik-need.ts';
import { runsOnClosedNode } from './closed-nodes.ts';
import type { Notes } from './notes.ts';

interface Context {
  readonly exported: ClusterExport;
  /** From the old nodes' names to the new ones'. */
  readonly successors: ReadonlyMap<string, string>;
  readonly notes: Notes;
  /** The keys of the Services that k3s's ServiceLB served. */
  readonly ofServiceLb: ReadonlySet<string>;
  readonly nodeAddresses: ReadonlySet<string>;
  readonly tenantOf: TenantOfInput;
}

/** The finalizers of k3s's own controllers. A cloud's controller puts the last one back. */
const staleFinalizers =
  /^(wrangler\.cattle\.io\/(on-helm-chart-remove|helm-controller)|svccontroller\.k3s\.cattle\.io\/.*|service\.kubernetes\.io\/load-balancer-cleanup)$/;

function dropFinalizers({ metadata = {} }: KubernetesObject, pattern: RegExp): void {
  const kept = metadata.finalizers?.filter((name) => !pattern.test(name)) ?? [];
  if (kept.length > 0) metadata.finalizers = kept;
  else delete metadata.finalizers;
}

/** The scheduler's binding belongs to no manager. */
const namesItsNode = ({ metadata }: Pod): boolean =>
  metadata.managedFields?.some(
    ({ fieldsV1 }) => 'f:nodeName' in ((fieldsV1 as Record<string, object>)?.['f:spec'] ?? {}),
  ) ?? false;

/** A pod is scheduled again as it was admitted, so it needs no webhook. A finished one is on no node, where nothing can start it. */
function unbindPod(pod: Pod, { exported, successors, notes }: Context): void {
  const isFinished = isPodTerminal(pod);
  const successor = successors.get(pod.spec.nodeName ?? '');
  const staysBound = runsOnClosedNode(pod, objectsOf(exported, nodes));
  delete pod.spec.ephemeralContainers;
  delete pod.status?.ephemeralContainerStatuses;
  if (isFinished || !namesItsNode(pod)) delete pod.spec.nodeName;
  if (isFinished) return;
  const named = pod.spec.nodeName ?? pod.spec.nodeSelector?.['kubernetes.io/hostname'];
  if (named !== undefined && successors.get(named) !== named)
    notes.add(
      'These ask for a node by a name that no node here has. Join one of that name, or change their workloads',
      pod,
    );
  pod.status = { phase: 'Pending', qosClass: pod.status?.qosClass };
  if (successor === undefined || pod.spec.nodeName !== undefined) return;
  if (staysBound) pod.spec.nodeName = successor;
  // The scheduler tries this node first. It has the pod's images and host paths.
  else pod.status.nominatedNodeName = successor;
}

function resetReadiness({ status }: Deployment): void {
  if (status === undefined) return;
  delete status.readyReplicas;
  delete status.availableReplicas;
  status.conditions &&= status.conditions.filter(({ type }) => type !== 'Available');
}

function resetDaemonSet({ status }: DaemonSet): void {
  if (status !== undefined) Object.assign(status, { numberReady: 0, numberAvailable: 0 });
}

function noteUnfinishedJob(job: Job, { notes }: Context): void {
  const isFinished = ['Complete', 'Failed'].some((type) => isConditionTrue(job.status?.conditions, type));
  if (!isFinished && job.status?.active) notes.add('These were running at the export, so their pods start again', job);
}

/** Another load balancer, such as MetalLB, finds its assignments in the status. */
function dropNodeAddresses(service: Service, { ofServiceLb, nodeAddresses }: Context): void {
  const ingress = service.status?.loadBalancer?.ingress ?? [];
  if (ofServiceLb.has(keyOf(service)) || ingress.some(({ ip = '' }) => nodeAddresses.has(ip)))
    service.status = { loadBalancer: {} };
}

/** The token controller fills in what is missing. */
function dropOldToken(secret: Secret, { notes }: Context): void {
  if (secret.type !== tokenSecretType) return;
  delete secret.data?.['token'];
  delete secret.data?.['ca.crt'];
  delete secret.metadata.annotations?.[accountUidAnnotation];
  notes.add(
    "These get new tokens, since the old cluster's key signed theirs. Replace any copies outside the cluster",
    secret,
  );
}

/** Objects can be stored without the conversion webhook only in the version in which they were exported. */
function storeExportedVersion(crd: CustomResourceDefinition, { exported, notes }: Context): void {
  const version = exported.resources.find(({ type }) => resourceName(type) === crd.metadata.name)?.type.version;
  const isStored = crd.spec.versions.some(({ name, storage }) => storage && name === version);
  if (crd.spec.conversion?.strategy !== 'Webhook' || version === undefined || isStored) return;
  for (const each of crd.spec.versions) each.storage = each.name === version;
  crd.status = { ...crd.status, storedVersions: [version] };
  notes.add('These get another storage version, because theirs is not served', crd);
}

/** MicroK8s's provisioner does not move, so new claims of its classes would wait for ever. */
function handOverClass(storageClass: StorageClass, { exported, notes }: Context): void {
  if (exported.source.distribution !== 'MicroK8s' || storageClass.provisioner !== 'microk8s.io/hostpath') return;
  const path = storageClass.parameters?.['pvDir'];
  storageClass.provisioner = localPathProvisioner;
  storageClass.volumeBindingMode = 'WaitForFirstConsumer';
  storageClass.parameters = path === undefined ? {} : { path };
  notes.add(`These get the provisioner ${localPathProvisioner}`, storageClass);
}

function releaseDevices(claim: ResourceClaim): void {
  claim.status = {};
  dropFinalizers(claim, /^resource\.kubernetes\.io\/delete-protection$/);
}

/** Its progress is a revision of the old store, so an unfinished migration begins again. */
function restartMigration(migration: StorageVersionMigration): void {
  const hasEnded = ['Succeeded', 'Failed'].some((type) => isConditionTrue(migration.status?.conditions, type));
  if (!hasEnded) migration.status = {};
}

/** Does what the admission plugin HelmInputs would have done at a tenant's write. */
function labelUntrusted(object: KubernetesObject, { tenantOf }: Context): void {
  if (tenantOf(object) !== undefined)
    object.metadata!.labels = { ...object.metadata!.labels, [untrustedLabel]: 'true' };
}

function adaptSecret(secret: Secret, context: Context): void {
  dropOldToken(secret, context);
  labelUntrusted(secret, context);
}

/** The number of the release's newest revision, if that is deployed. */
function revisionToAdopt(chart: HelmChart, { exported, tenantOf }: Context): string | undefined {
  // The controller reads such a chart's values only after a review, when they may differ from the deployed ones.
  if ([chart, ...valuesSecretsOf(chart, exported)].some(tenantOf)) return undefined;

  const labels = latestRecordOf(chart, exported)?.metadata?.labels;
  return labels?.['status'] === 'deployed' ? labels['version'] : undefined;
}

/** The export does not show a binding that was deleted, or the rights that a webhook has granted. */
function noteTrustedRecord(chart: HelmChart, { exported, tenantOf, notes }: Context): void {
  const record = latestRecordOf(chart, exported);
  if (record === undefined || record.metadata?.namespace === 'kube-system' || tenantOf(record)) return;
  notes.add(
    'helm will act on these release records with all rights. If their namespaces ever had users who are no administrators, review them with helm get all',
    record,
  );
}

function handOverChart(chart: HelmChart, context: Context): void {
  const { exported, tenantOf } = context;
  noteTrustedRecord(chart, context);
  const revision = revisionToAdopt(chart, context);
  const chartContent = own(exported.charts, keyOf(chart));
  chart.metadata.annotations = {
    ...chart.metadata.annotations,
    [managedByAnnotation]: helmControllerName,
    ...(tenantOf(chart) !== undefined && { [unmanagedAnnotation]: 'true' }),
    ...(chartContent !== undefined && { [carriedChartAnnotation]: carriedChartMark(chartContent, chart.spec?.chart) }),
    ...(revision !== undefined && { [adoptRevisionAnnotation]: `${revision}/${chart.metadata.generation ?? 0}` }),
  };
  Object.assign(chart, { status: {} }, chartContent !== undefined && { spec: { ...chart.spec, chartContent } });
}

const adaptations: Readonly<Record<string, (object: never, context: Context) => void>> = {
  pods: unbindPod,
  'deployments.apps': resetReadiness,
  'replicasets.apps': resetReadiness,
  'statefulsets.apps': resetReadiness,
  replicationcontrollers: resetReadiness,
  'daemonsets.apps': resetDaemonSet,
  'jobs.batch': noteUnfinishedJob,
  services: dropNodeAddresses,
  secrets: adaptSecret,
  configmaps: labelUntrusted,
  'storageclasses.storage.k8s.io': handOverClass,
  'customresourcedefinitions.apiextensions.k8s.io': storeExportedVersion,
  'resourceclaims.resource.k8s.io': releaseDevices,
  'storageversionmigrations.storagemigration.k8s.io': restartMigration,
  'helmcharts.helm.cattle.io': handOverChart,
};

/** Returns a function that changes an object of the export in place. */
export function adapter(
  exported: ClusterExport,
  successors: ReadonlyMap<string, string>,
  notes: Notes,
): (type: ResourceType, object: KubernetesObject) => void {
  // A user's DaemonSet speaks for no Service of another namespace.
  const serviceOf = ({ metadata: { namespace, labels = {} } }: DaemonSet): string =>
    `${(namespace === 'kube-system' && labels['svccontroller.k3s.cattle.io/svcnamespace']) || namespace}/${labels['svccontroller.k3s.cattle.io/svcname']}`;
  const context: Context = {
    exported,
    successors,
    notes,
    ofServiceLb: new Set(objectsOf(exported, daemonsets).map(serviceOf)),
    nodeAddresses: nodeAddressesOf(exported),
    tenantOf: helmInputTenants(exported),
  };
  return (type, object) => {
    dropFinalizers(object, staleFinalizers);
    own(adaptations, resourceName(type))?.(object as never, context);
  };
}
