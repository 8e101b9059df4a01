import { equalJson } from '../../../apimachinery/json-value.ts';
import { dns1123Label, dns1123Subdomain } from '../../../apimachinery/name-syntax.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { relocated } from '../../../volumes/operations/rules/operation.ts';
import {
  type Errors,
  forbidden,
  immutableMessage,
  invalid,
  invalidAll,
  notSupported,
  required,
  validateChoice,
  validateRequired,
} from '../field-error.ts';
import { unifiedDiff } from '../unified-diff.ts';
import { validateAccessModes, validateAmounts, validateStorageRequest, volumeModes } from './claim-spec.ts';
import { validateNetworkDisk } from './network-disks.ts';
import { validateNodeSelector } from './scheduling.ts';
import { onlySource, validateDriverName, validateNoBackstep, validateVolumeSource } from './volumes.ts';

const reclaimPolicies = ['Delete', 'Recycle', 'Retain'];

type Spec = PersistentVolume['spec'];

/** If a volume has several sources, the first in this order is validated, and the others are refused. */
const sourceOrder = (
  'hostPath gcePersistentDisk awsElasticBlockStore glusterfs flocker nfs rbd quobyte cephfs iscsi cinder fc flexVolume ' +
  'azureFile vsphereVolume photonPersistentDisk portworxVolume azureDisk scaleIO local storageos csi'
).split(' ') as (keyof Spec)[];

const sourcesOf = ({ spec }: PersistentVolume) =>
  Object.entries(spec).filter(([name]) => sourceOrder.includes(name as keyof Spec));

/** The secret for staging is not looked at by upstream. */
const csiSecrets = [
  'controllerPublishSecretRef',
  'controllerExpandSecretRef',
  'nodePublishSecretRef',
  'nodeExpandSecretRef',
] as const;

function validateCsi(csi: NonNullable<Spec['csi']>, errors: Errors): void {
  validateDriverName(csi.driver, 'spec.csi.driver', errors);
  if (!csi.volumeHandle) required(errors, 'spec.csi.volumeHandle');
  for (const secret of csiSecrets.filter((name) => csi[name] !== undefined)) {
    for (const [part, check] of [
      ['name', dns1123Subdomain],
      ['namespace', dns1123Label],
    ] as const) {
      const value = csi[secret]![part];
      validateRequired(value, check, `spec.csi.${secret}.${part}`, errors);
    }
  }
}

function validateSource(spec: Spec, errors: Errors): void {
  const source = onlySource(spec, sourceOrder, 'spec', errors);
  if (source === 'hostPath' || source === 'nfs')
    validateVolumeSource({ name: '', [source]: spec[source] }, source, `spec.${source}`, errors);
  else if (source === 'csi') validateCsi(spec.csi!, errors);
  else if (source === 'local') {
    if (!spec.local?.path) required(errors, 'spec.local.path');
    else validateNoBackstep(spec.local.path, 'spec.local.path', errors);
    if (spec.nodeAffinity === undefined) required(errors, 'spec.nodeAffinity', 'Local volume requires node affinity');
  } else if (source !== undefined) validateNetworkDisk(source, spec[source] as object, true, `spec.${source}`, errors);
}

export function validatePersistentVolume(volume: PersistentVolume, errors: Errors): void {
  const { spec } = volume;
  validateAccessModes(spec.accessModes, 'spec.accessModes', '', errors);
  if (Object.keys(spec.capacity ?? {}).length === 0) required(errors, 'spec.capacity');
  if (Object.keys(spec.capacity ?? {}).join() !== 'storage')
    notSupported(errors, 'spec.capacity', spec.capacity ?? null, ['storage']);
  validateAmounts(spec.capacity, 'spec.capacity', errors);
  for (const name in spec.capacity) validateStorageRequest(spec.capacity[name], `spec.capacity[${name}]`, errors);
  if (!reclaimPolicies.includes(spec.persistentVolumeReclaimPolicy ?? '')) {
    notSupported(errors, 'spec.persistentVolumeReclaimPolicy', spec.persistentVolumeReclaimPolicy, reclaimPolicies);
  }
  if (spec.nodeAffinity?.required !== undefined) {
    validateNodeSelector(spec.nodeAffinity.required, 'spec.nodeAffinity.required', errors);
  } else if (spec.nodeAffinity !== undefined) {
    required(errors, 'spec.nodeAffinity.required', 'must specify required node constraints');
  }
  validateSource(spec, errors);
  const { hostPath } = spec;
  if (hostPath !== undefined && /^\/+$/.test(hostPath.path ?? '') && spec.persistentVolumeReclaimPolicy === 'Recycle') {
    forbidden(errors, 'spec.persistentVolumeReclaimPolicy', "may not be 'recycle' for a hostPath mount of '/'");
  }
  if (spec.storageClassName) {
    invalidAll(errors, 'spec.storageClassName', spec.storageClassName, dns1123Subdomain(spec.storageClassName));
  }
  validateChoice(spec.volumeMode, volumeModes, 'spec.volumeMode', errors);
  const attributes = spec.volumeAttributesClassName;
  if (attributes === undefined) return;
  const field = 'spec.volumeAttributesClassName';
  if (attributes === '') required(errors, field, 'an empty string is disallowed');
  else invalidAll(errors, field, attributes, dns1123Subdomain(attributes));
  if (spec.csi === undefined) {
    required(errors, 'spec.csi', 'has to be specified when using volumeAttributesClassName');
  }
}

/** The volume itself, with the one thing about it that may still be added left out. */
function sourceBeside(volume: PersistentVolume, old: PersistentVolume): object {
  const source = Object.fromEntries(sourcesOf(volume));
  if (volume.spec.csi === undefined || old.spec.csi === undefined) return source;
  if (old.spec.csi.controllerExpandSecretRef !== undefined) return source;
  const { controllerExpandSecretRef: _added, ...csi } = volume.spec.csi;
  return { ...source, csi };
}

const stableLabels: ReadonlyMap<string, string> = new Map([
  ['failure-domain.beta.kubernetes.io/zone', 'topology.kubernetes.io/zone'],
  ['failure-domain.beta.kubernetes.io/region', 'topology.kubernetes.io/region'],
  ['beta.kubernetes.io/instance-type', 'node.kubernetes.io/instance-type'],
  ['beta.kubernetes.io/arch', 'kubernetes.io/arch'],
  ['beta.kubernetes.io/os', 'kubernetes.io/os'],
]);

const withStableLabels = (affinity: Spec['nodeAffinity']) =>
  affinity?.required?.nodeSelectorTerms?.map((term) => ({
    ...term,
    matchExpressions: term.matchExpressions?.map((one) => ({ ...one, key: stableLabels.get(one.key) ?? one.key })),
  }));

export function validatePersistentVolumeUpdate(
  volume: PersistentVolume,
  stored: PersistentVolume,
  errors: Errors,
): void {
  validatePersistentVolume(volume, errors);
  const old = relocated(stored, volume);
  const [now, before] = [sourceBeside(volume, old), Object.fromEntries(sourcesOf(old))];
  if (!equalJson(now, before)) {
    const difference = unifiedDiff('core.v1.PersistentVolumeSpec', before, now);
    const why = `spec.persistentvolumesource is immutable after creation\n${difference}`;
    forbidden(errors, 'spec.persistentvolumesource', why);
  }
  if (volume.spec.volumeMode !== old.spec.volumeMode)
    invalid(errors, 'volumeMode', volume.spec.volumeMode, immutableMessage);
  const { nodeAffinity, volumeAttributesClassName } = volume.spec;
  if (
    old.spec.nodeAffinity !== undefined &&
    !equalJson(withStableLabels(nodeAffinity), withStableLabels(old.spec.nodeAffinity))
  ) {
    invalid(errors, 'nodeAffinity', nodeAffinity, `${immutableMessage}, except for updating from beta label to GA`);
  }
  if (old.spec.volumeAttributesClassName !== undefined && volumeAttributesClassName === undefined) {
    forbidden(errors, 'spec.volumeAttributesClassName', 'update from non-nil value to nil is forbidden');
  }
}
