import { dns1123Label, dns1123Subdomain } from '../../../apimachinery/name-syntax.ts';
import type {
  KeyToPath,
  ProjectedVolumeSource,
  Volume,
  VolumeProjection,
} from '../../../apimachinery/types/core-v1.ts';
import { validateWantedCertificate } from '../certificates/pod-certificates.ts';
import { validateBundleSelection } from '../certificates/trust-bundles.ts';
import {
  duplicate,
  type Errors,
  forbidden,
  invalid,
  invalidAll,
  notSupported,
  required,
  tooLong,
} from '../field-error.ts';
import { validateClaimTemplate } from './claim-spec.ts';
import { validateFieldSelector, validateResourceFieldSelector, volumeFieldPaths } from './env.ts';
import { validateId } from './ids.ts';
import { validateNetworkDisk } from './network-disks.ts';

const hostPathTypes = [
  '',
  'BlockDevice',
  'CharDevice',
  'Directory',
  'DirectoryOrCreate',
  'File',
  'FileOrCreate',
  'Socket',
];

export function validateNoBackstep(path: string, field: string, errors: Errors): void {
  if (path.split('/').includes('..')) invalid(errors, field, path, "must not contain '..'");
}

/** Relative, and within the volume. */
export function validateLocalPath(path: string, field: string, errors: Errors): void {
  if (path.startsWith('/')) invalid(errors, field, path, 'must be a relative path');
  validateNoBackstep(path, field, errors);
}

/** Where the kubelet writes files: names that start with two dots are its own. */
function validateFilePath(path: string, field: string, errors: Errors): void {
  validateLocalPath(path, field, errors);
  if (path.startsWith('..') && !path.startsWith('../') && path !== '..') {
    invalid(errors, field, path, "must not start with '..'");
  }
}

function validateMode(mode: number | undefined, field: string, errors: Errors, most = 0o777): void {
  if (mode === undefined || (mode >= 0 && mode <= most)) return;
  invalid(errors, field, mode, `must be a number between 0 and 0${most.toString(8)} (octal), both inclusive`);
}

type FileDefaults = Pick<ProjectedVolumeSource, 'defaultMode' | 'defaultUser'>;

function validateFileDefaults(source: FileDefaults | undefined, field: string, errors: Errors): void {
  validateMode(source?.defaultMode, `${field}.defaultMode`, errors);
  validateId(source?.defaultUser, `${field}.defaultUser`, errors);
}

function validateItems(items: readonly KeyToPath[] | undefined, field: string, errors: Errors): void {
  for (const [index, item] of (items ?? []).entries()) {
    const at = `${field}.items[${index}]`;
    if (!item.key) required(errors, `${at}.key`);
    if (!item.path) required(errors, `${at}.path`);
    else validateFilePath(item.path, `${at}.path`, errors);
    validateMode(item.mode, `${at}.mode`, errors);
    validateId(item.user, `${at}.user`, errors);
  }
}

type DownwardItem = NonNullable<NonNullable<Volume['downwardAPI']>['items']>[number];

/** Errors name the volume, not which of the items is wrong. */
function validateDownwardItems(items: readonly DownwardItem[] | undefined, at: string, errors: Errors): void {
  for (const item of items ?? []) {
    if (!item.path) required(errors, `${at}.path`);
    else validateFilePath(item.path, `${at}.path`, errors);
    if (item.fieldRef !== undefined) {
      validateFieldSelector(item.fieldRef, `${at}.fieldRef`, volumeFieldPaths, errors);
      if (item.resourceFieldRef !== undefined) {
        invalid(errors, at, 'resource', 'fieldRef and resourceFieldRef can not be specified simultaneously');
      }
    } else if (item.resourceFieldRef !== undefined) {
      validateResourceFieldSelector(item.resourceFieldRef, `${at}.resourceFieldRef`, true, errors);
    } else required(errors, at, 'one of fieldRef and resourceFieldRef is required');
    validateMode(item.mode, `${at}.mode`, errors);
    validateId(item.user, `${at}.user`, errors);
  }
}

/** Validates a source's trust bundle and pod certificate. Returns the paths of their files. */
function validateCertificates(source: VolumeProjection, field: string, errors: Errors): string[] {
  const { clusterTrustBundle: bundle, podCertificate: certificate } = source;
  const paths: string[] = [];
  const addPath = (path: string, at: string): void => {
    validateFilePath(path, at, errors);
    paths.push(path);
  };

  if (bundle !== undefined) {
    const at = `${field}.clusterTrustBundle`;
    validateBundleSelection(bundle, at, errors);
    if (!bundle.path) required(errors, `${at}.path`);
    validateId(bundle.user, `${at}.user`, errors);
    addPath(bundle.path ?? '', `${at}.path`);
  }

  if (certificate !== undefined) {
    const at = `${field}.podCertificate`;
    validateWantedCertificate(certificate, at, errors);
    validateId(certificate.user, `${at}.user`, errors);
    const names = (['credentialBundlePath', 'keyPath', 'certificateChainPath'] as const).filter(
      (name) => certificate[name],
    );
    for (const name of names) addPath(certificate[name]!, `${at}.${name}`);
    if (names.length === 0) {
      required(errors, at, 'specify at least one of credentialBundlePath, keyPath, and certificateChainPath');
    }
  }
  return paths;
}

function validateProjected(projected: ProjectedVolumeSource, field: string, errors: Errors): void {
  validateFileDefaults(projected, field, errors);
  const paths = new Set<string>();
  for (const [index, source] of (projected.sources ?? []).entries()) {
    const at = `${field}.sources[${index}]`;
    const takePath = ({ path }: { readonly path: string }, shown = path) => {
      if (path && paths.has(path)) invalid(errors, field, shown, 'conflicting duplicate paths');
      paths.add(path);
    };
    for (const kind of ['secret', 'configMap'] as const) {
      const { name = '', items } = source[kind] ?? {};
      if (source[kind] === undefined) continue;
      if (name === '') required(errors, `${at}.${kind}.name`);
      validateItems(items, `${at}.${kind}`, errors);
      for (const item of items ?? []) takePath(item, name);
    }
    validateDownwardItems(source.downwardAPI?.items, `${at}.downwardAPI`, errors);
    for (const item of source.downwardAPI?.items ?? []) takePath(item);
    const token = source.serviceAccountToken;
    if (token !== undefined) {
      const seconds = token.expirationSeconds ?? 0;
      if (seconds < 600) {
        invalid(
          errors,
          `${at}.serviceAccountToken.expirationSeconds`,
          seconds,
          'may not specify a duration less than 10 minutes',
        );
      }
      if (seconds > 2 ** 32) {
        invalid(
          errors,
          `${at}.serviceAccountToken.expirationSeconds`,
          seconds,
          'may not specify a duration larger than 2^32 seconds',
        );
      }
      validateId(token.user, `${at}.serviceAccountToken.user`, errors);
      if (!token.path) required(errors, `${field}.path`);
      else validateFilePath(token.path, `${field}.path`, errors);
    }
    for (const path of validateCertificates(source, at, errors)) takePath({ path });
    if (Object.keys(source).length > 1) forbidden(errors, at, 'may not specify more than 1 volume type per source');
  }
}

/** Validates a CSI driver's name, in pods and in PersistentVolumes. */
export function validateDriverName(driver: string | undefined, field: string, errors: Errors): void {
  if (!driver) required(errors, field);
  else {
    if (driver.length > 63) tooLong(errors, field, 63);
    invalidAll(errors, field, driver, dns1123Subdomain(driver.toLowerCase()));
  }
}

/** Checks of single sources; the others are in the table of network disks. */
const sourceChecks: { [K in keyof Volume]?: (volume: Volume, field: string, errors: Errors) => void } = {
  hostPath: ({ hostPath }, field, errors) => {
    if (!hostPath?.path) {
      required(errors, `${field}.path`);
      return;
    }
    validateNoBackstep(hostPath.path, `${field}.path`, errors);
    if (!hostPathTypes.includes(hostPath?.type ?? '')) {
      notSupported(errors, `${field}.type`, hostPath?.type, hostPathTypes);
    }
  },
  emptyDir: ({ emptyDir }, field, errors) => {
    if (emptyDir?.sizeLimit?.startsWith('-')) {
      forbidden(errors, `${field}.sizeLimit`, 'SizeLimit field must be a valid resource quantity');
    }
    validateMode(emptyDir?.mode, `${field}.mode`, errors, 0o1777);
  },
  secret: ({ secret }, field, errors) => {
    if (!secret?.secretName) required(errors, `${field}.secretName`);
    validateFileDefaults(secret, field, errors);
    validateItems(secret?.items, field, errors);
  },
  configMap: ({ configMap }, field, errors) => {
    if (!configMap?.name) required(errors, `${field}.name`);
    validateFileDefaults(configMap, field, errors);
    validateItems(configMap?.items, field, errors);
  },
  persistentVolumeClaim: ({ persistentVolumeClaim }, field, errors) => {
    if (!persistentVolumeClaim?.claimName) required(errors, `${field}.claimName`);
  },
  nfs: ({ nfs }, field, errors) => {
    if (!nfs?.server) required(errors, `${field}.server`);
    if (!nfs?.path) required(errors, `${field}.path`);
    if (!nfs?.path?.startsWith('/')) invalid(errors, `${field}.path`, nfs?.path ?? '', 'must be an absolute path');
  },
  downwardAPI: ({ downwardAPI }, field, errors) => {
    validateFileDefaults(downwardAPI, field, errors);
    validateDownwardItems(downwardAPI?.items, field, errors);
  },
  projected: ({ projected }, field, errors) => {
    if (projected !== undefined) validateProjected(projected, field, errors);
  },
  csi: ({ csi }, field, errors) => {
    validateDriverName(csi?.driver, `${field}.driver`, errors);
    if (csi?.nodePublishSecretRef === undefined) return;
    const { name } = csi.nodePublishSecretRef;
    if (!name) required(errors, `${field}.nodePublishSecretRef.name`);
    else invalidAll(errors, `${field}.name`, name, dns1123Subdomain(name));
  },
  gitRepo: ({ gitRepo }, field, errors) => {
    if (!gitRepo?.repository) required(errors, `${field}.repository`);
    validateLocalPath(gitRepo?.directory ?? '', `${field}.directory`, errors);
  },
  image: ({ image }, field, errors) => {
    const policies = ['Always', 'IfNotPresent', 'Never'];
    if (image?.pullPolicy !== undefined && !policies.includes(image.pullPolicy)) {
      notSupported(errors, `${field}.pullPolicy`, image.pullPolicy, policies);
    }
  },
  ephemeral: ({ ephemeral }, field, errors) => {
    const template = ephemeral?.volumeClaimTemplate;
    if (template === undefined) required(errors, `${field}.volumeClaimTemplate`);
    else validateClaimTemplate(template, `${field}.volumeClaimTemplate`, errors);
  },
};

/** `source`: the field of the volume that says what it is. */
export function validateVolumeSource(volume: Volume, source: keyof Volume, field: string, errors: Errors): void {
  const check = sourceChecks[source];
  if (check !== undefined) check(volume, field, errors);
  else validateNetworkDisk(source, volume[source] as object, false, field, errors);
}

/** If a volume has several sources, the first in this order is validated, and the others are refused. */
const sourceOrder = (
  'emptyDir hostPath gitRepo gcePersistentDisk awsElasticBlockStore secret nfs iscsi glusterfs flocker persistentVolumeClaim ' +
  'rbd cinder cephfs quobyte downwardAPI fc flexVolume configMap azureFile vsphereVolume photonPersistentDisk portworxVolume ' +
  'azureDisk storageos projected scaleIO csi ephemeral image'
).split(' ') as (keyof Volume)[];

/** Returns the volumes by name, for mounts to find. */
export function validateVolumes(
  volumes: readonly Volume[] | undefined,
  field: string,
  isPod: boolean,
  errors: Errors,
): ReadonlyMap<string, Volume> {
  const byName = new Map<string, Volume>();
  for (const [index, volume] of (volumes ?? []).entries()) {
    const at = `${field}[${index}]`;
    const before = errors.length;
    const source = onlySource(volume, sourceOrder, at, errors);
    if (source !== undefined) validateVolumeSource(volume, source, `${at}.${source}`, errors);
    // later-pod-rules.ts has this rule for templates.
    if (source === 'image' && isPod && !volume.image?.reference) required(errors, `${at}.image.reference`);
    if (!volume.name) required(errors, `${at}.name`);
    else {
      invalidAll(errors, `${at}.name`, volume.name, dns1123Label(volume.name));
      if (byName.has(volume.name)) duplicate(errors, `${at}.name`, volume.name);
    }
    // Mounts do not find a volume that is refused.
    if (errors.length === before) byName.set(volume.name, volume);
  }
  return byName;
}

/** The spelling of some volume sources in error messages. */
const spelled: Readonly<Record<string, string>> = { cephfs: 'cephFS', downwardAPI: 'downwarAPI' };

/** The source of a volume, which must have exactly one of those in `order`. */
export function onlySource<T extends object>(
  volume: T,
  order: readonly (keyof T & string)[],
  at: string,
  errors: Errors,
): (keyof T & string) | undefined {
  const [source, ...others] = order.filter((name) => volume[name] !== undefined);
  if (source === undefined) required(errors, at, 'must specify a volume type');
  for (const name of others)
    forbidden(errors, `${at}.${spelled[name] ?? name}`, 'may not specify more than 1 volume type');
  return source;
}
