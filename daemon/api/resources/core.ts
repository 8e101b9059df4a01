import { randomUUID } from 'node:crypto';
import { drainedLabel } from '../../apimachinery/balsa/drained-label.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { ServiceAccount } from '../../apimachinery/types/core-v1.ts';
import {
  configmaps,
  endpoints,
  events,
  limitranges,
  namespaces,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  podtemplates,
  replicationcontrollers,
  resourcequotas,
  secrets,
  serviceaccounts,
} from '../../apimachinery/types/resources.ts';
import { dropForeignDataSource, normalizeDataSources, preparePersistentVolumeStatus } from './claim-strategy.ts';
import {
  defaultEvent,
  defaultLimitRange,
  defaultNamespace,
  defaultNode,
  defaultPersistentVolume,
  defaultPersistentVolumeClaim,
  defaultResourceQuota,
  defaultSecret,
} from './defaults/core.ts';
import { defaultEndpoints } from './defaults/service.ts';
import { defaultPodTemplateObject, defaultReplicationController } from './defaults/workloads.ts';
import { defineResource } from './define-resource.ts';
import { markNamespaceDeleted, prepareNamespaceForCreate, prepareNamespaceForUpdate } from './namespace-strategy.ts';
import { podRow } from './pod.ts';
import type { ResourceDescriptor } from './resource-descriptor.ts';
import { controllerScale } from './scale-paths.ts';
import { coreEventFields, namespaceFields, nodeFields, replicaFields, secretFields } from './selectable-fields.ts';
import { serviceRow } from './service.ts';
import { keepSpec, keepStatus, separateStatus } from './status-separation.ts';

/** Keeps only the names in a ServiceAccount's references to Secrets. */
function keepSecretNames(account: ServiceAccount): void {
  account.secrets &&= account.secrets.map(({ name }) => (name === undefined ? {} : { name }));
}

/** The core group, v1. */
export const coreRows: readonly ResourceDescriptor[] = [
  podRow,
  serviceRow,
  defineResource(configmaps, { shortNames: ['cm'] }),
  defineResource(endpoints, {
    shortNames: ['ep'],
    storage: 'services/endpoints',
    allowCreateOnUpdate: true,
    defaults: defaultEndpoints,
  }),
  defineResource(events, {
    shortNames: ['ev'],
    allowCreateOnUpdate: true,
    defaults: defaultEvent,
    selectableFields: coreEventFields,
    hasNoDependents: true,
  }),
  defineResource(limitranges, {
    shortNames: ['limits'],
    allowCreateOnUpdate: true,
    defaults: defaultLimitRange,
    prepareForCreate: ({ metadata }) => {
      metadata.name ||= randomUUID();
    },
  }),
  defineResource(namespaces, {
    shortNames: ['ns'],
    defaults: defaultNamespace,
    selectableFields: namespaceFields,
    prepareForCreate: prepareNamespaceForCreate,
    prepareForUpdate: prepareNamespaceForUpdate,
    statusStrategy: { prepareForUpdate: keepSpec },
    subresourceStrategies: { finalize: { prepareForUpdate: keepStatus } },
    markDeleted: markNamespaceDeleted,
    isHeld: ({ spec }) => (spec.finalizers?.length ?? 0) > 0,
  }),
  defineResource(nodes, {
    shortNames: ['no'],
    storage: 'minions',
    defaults: defaultNode,
    selectableFields: nodeFields,
    // A Node keeps its status on create, because a kubelet registers with it. The fields of dynamic kubelet configuration are dropped.
    prepareForCreate: (node) => {
      delete node.spec.configSource;
      delete node.status?.config;
    },
    prepareForUpdate: (node, old) => {
      keepStatus(node, old);
      delete node.spec.configSource;
      if (!node.spec.unschedulable && node.metadata.labels?.[drainedLabel] !== undefined) {
        const { [drainedLabel]: _drained, ...labels } = node.metadata.labels;
        node.metadata.labels = labels;
      }
    },
    statusStrategy: {
      prepareForUpdate: (node, old) => {
        keepSpec(node, old);
        delete node.status?.config;
      },
    },
  }),
  defineResource(persistentvolumeclaims, {
    returnsDeleted: true,
    shortNames: ['pvc'],
    defaults: defaultPersistentVolumeClaim,
    ...separateStatus({ initialStatus: () => ({ phase: 'Pending' }) }),
    prepareForCreate: (claim) => {
      claim.status = { phase: 'Pending' };
      normalizeDataSources(claim);
    },
    prepareForUpdate: (claim, old) => {
      keepStatus(claim, old);
      dropForeignDataSource(claim, old);
      normalizeDataSources(claim);
    },
  }),
  defineResource(persistentvolumes, {
    returnsDeleted: true,
    shortNames: ['pv'],
    defaults: defaultPersistentVolume,
    prepareForCreate: (volume, { now }) => {
      volume.status = { phase: 'Pending', lastPhaseTransitionTime: formatTime(now) };
    },
    prepareForUpdate: keepStatus,
    statusStrategy: {
      prepareForUpdate: (volume, old, context) => {
        keepSpec(volume, old);
        preparePersistentVolumeStatus(volume, old, context);
      },
    },
  }),
  defineResource(podtemplates, { returnsDeleted: true, hasGeneration: true, defaults: defaultPodTemplateObject }),
  defineResource(replicationcontrollers, {
    shortNames: ['rc'],
    categories: ['all'],
    storage: 'controllers',
    hasGeneration: true,
    orphansByDefault: {},
    defaults: defaultReplicationController,
    selectableFields: replicaFields,
    scale: controllerScale,
    ...separateStatus({ initialStatus: () => ({ replicas: 0 }) }),
  }),
  defineResource(resourcequotas, {
    returnsDeleted: true,
    shortNames: ['quota'],
    defaults: defaultResourceQuota,
    ...separateStatus({ initialStatus: () => ({}) }),
  }),
  defineResource(secrets, { defaults: defaultSecret, selectableFields: secretFields }),
  defineResource(serviceaccounts, {
    returnsDeleted: true,
    shortNames: ['sa'],
    prepareForCreate: keepSecretNames,
    prepareForUpdate: keepSecretNames,
  }),
];
