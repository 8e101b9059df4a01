import type { Resource } from '../../apimachinery/resource.ts';
import type { Column } from '../resources/resource-descriptor.ts';
import {
  mutatingPolicyColumns,
  policyBindingColumns,
  validatingPolicyColumns,
  webhookColumns,
} from './admission-columns.ts';
import * as autoscaler from './autoscaler-columns.ts';
import { certificateRequestColumns, podCertificateColumns, trustBundleColumns } from './certificate-columns.ts';
import { ageColumn, nameColumn } from './column.ts';
import * as core from './core-columns.ts';
import { deviceTaintRuleColumns, resourceClaimColumns, resourceSliceColumns } from './device-columns.ts';
import { apiServiceColumns, customResourceDefinitionColumns } from './extension-columns.ts';
import { flowSchemaColumns, priorityLevelColumns } from './flowcontrol-columns.ts';
import { leaseColumns } from './lease-columns.ts';
import { migrationColumns } from './migration-columns.ts';
import * as network from './network-columns.ts';
import { podColumns } from './pod-columns.ts';
import { roleBindingColumns, roleColumns } from './rbac-columns.ts';
import { priorityClassColumns, runtimeClassColumns } from './scheduling-columns.ts';
import * as storage from './storage-columns.ts';
import * as workload from './workload-columns.ts';

/** The columns of a kind that defines none. */
export const defaultColumns = [nameColumn, ageColumn];

/** kubectl's columns by group and resource; a version of its own where versions differ. */
const columns: Readonly<Record<string, readonly Column<never>[]>> = {
  '/componentstatuses': core.componentStatusColumns,
  '/configmaps': core.configMapColumns,
  '/endpoints': network.endpointsColumns,
  '/events': core.coreEventColumns,
  '/limitranges': core.limitRangeColumns,
  '/namespaces': core.namespaceColumns,
  '/nodes': core.nodeColumns,
  '/persistentvolumeclaims': core.persistentVolumeClaimColumns,
  '/persistentvolumes': core.persistentVolumeColumns,
  '/pods': podColumns,
  '/podtemplates': workload.podTemplateColumns,
  '/replicationcontrollers': workload.replicationControllerColumns,
  '/resourcequotas': core.resourceQuotaColumns,
  '/secrets': core.secretColumns,
  '/serviceaccounts': core.serviceAccountColumns,
  '/services': network.serviceColumns,
  'admissionregistration.k8s.io/mutatingadmissionpolicies': mutatingPolicyColumns,
  'admissionregistration.k8s.io/mutatingadmissionpolicybindings': policyBindingColumns,
  'admissionregistration.k8s.io/mutatingwebhookconfigurations': webhookColumns,
  'admissionregistration.k8s.io/validatingadmissionpolicies': validatingPolicyColumns,
  'admissionregistration.k8s.io/validatingadmissionpolicybindings': policyBindingColumns,
  'admissionregistration.k8s.io/validatingwebhookconfigurations': webhookColumns,
  'apiextensions.k8s.io/customresourcedefinitions': customResourceDefinitionColumns,
  'apiregistration.k8s.io/apiservices': apiServiceColumns,
  'apps/controllerrevisions': workload.controllerRevisionColumns,
  'apps/daemonsets': workload.daemonSetColumns,
  'apps/deployments': workload.deploymentColumns,
  'apps/replicasets': workload.replicaSetColumns,
  'apps/statefulsets': workload.statefulSetColumns,
  'autoscaling/horizontalpodautoscalers': autoscaler.autoscalerColumns,
  'autoscaling/v1/horizontalpodautoscalers': autoscaler.autoscalerV1Columns,
  'batch/cronjobs': workload.cronJobColumns,
  'batch/jobs': workload.jobColumns,
  'certificates.k8s.io/certificatesigningrequests': certificateRequestColumns,
  'certificates.k8s.io/clustertrustbundles': trustBundleColumns,
  'certificates.k8s.io/podcertificaterequests': podCertificateColumns,
  'coordination.k8s.io/leases': leaseColumns,
  'discovery.k8s.io/endpointslices': network.endpointSliceColumns,
  'events.k8s.io/events': core.groupEventColumns,
  'flowcontrol.apiserver.k8s.io/flowschemas': flowSchemaColumns,
  'flowcontrol.apiserver.k8s.io/prioritylevelconfigurations': priorityLevelColumns,
  'networking.k8s.io/ingressclasses': network.ingressClassColumns,
  'networking.k8s.io/ingresses': network.ingressColumns,
  'networking.k8s.io/ipaddresses': network.ipAddressColumns,
  'networking.k8s.io/networkpolicies': network.networkPolicyColumns,
  'networking.k8s.io/servicecidrs': network.serviceCidrColumns,
  'node.k8s.io/runtimeclasses': runtimeClassColumns,
  'policy/poddisruptionbudgets': workload.disruptionBudgetColumns,
  'rbac.authorization.k8s.io/clusterrolebindings': roleBindingColumns,
  'rbac.authorization.k8s.io/clusterroles': roleColumns,
  'rbac.authorization.k8s.io/rolebindings': roleBindingColumns,
  'rbac.authorization.k8s.io/roles': roleColumns,
  'resource.k8s.io/devicetaintrules': deviceTaintRuleColumns,
  'resource.k8s.io/resourceclaims': resourceClaimColumns,
  'resource.k8s.io/resourceslices': resourceSliceColumns,
  'scheduling.k8s.io/priorityclasses': priorityClassColumns,
  'storage.k8s.io/csidrivers': storage.csiDriverColumns,
  'storage.k8s.io/csinodes': storage.csiNodeColumns,
  'storage.k8s.io/csistoragecapacities': storage.csiStorageCapacityColumns,
  'storage.k8s.io/storageclasses': storage.storageClassColumns,
  'storage.k8s.io/volumeattachments': storage.volumeAttachmentColumns,
  'storage.k8s.io/volumeattributesclasses': storage.volumeAttributesClassColumns,
  'storagemigration.k8s.io/storageversionmigrations': migrationColumns,
};

export function builtinColumns(handle: Resource<never>): readonly Column<never>[] {
  return (
    columns[`${handle.group}/${handle.version}/${handle.resource}`] ??
    columns[`${handle.group}/${handle.resource}`] ??
    defaultColumns
  );
}
