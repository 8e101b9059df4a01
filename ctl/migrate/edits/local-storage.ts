// Checks k3s's StorageClass local-path and the ConfigMap local-path-config for edits. Balsa's provisioner reads both
// objects, so they are imported if a user has edited them.
import { posix } from 'node:path';
import { keyOf } from '../../../daemon/apimachinery/object-key.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { ConfigMap } from '../../../daemon/apimachinery/types/core-v1.ts';
import { configmaps, storageclasses } from '../../../daemon/apimachinery/types/resources.ts';
import type { StorageClass } from '../../../daemon/apimachinery/types/storage-v1.ts';
import { isBelow } from '../../../daemon/host/mount-table.ts';
import { flagValue } from '../export/settings.ts';
import { type ClusterExport, objectsOf } from '../export-file.ts';
import { addonOf } from '../replaced-parts.ts';
import { doomedDirectories } from '../volumes/old-volumes.ts';
import { editedFields } from './edited-fields.ts';

const k3sDataDir = '/var/lib/rancher/k3s';
/** The lines of the scripts that releases of k3s have shipped. */
const shippedLine =
  /^(#.*|set -eu|(mkdir -m 0777 -p|chmod 70[01]|rm\s-rf) "?\$\S+|while getopts .*|do|done|case \$opt in|\w\)|\w+=\$OPTARG|;;|esac|)$/;

const isPackaged = (key: string) => (object: KubernetesObject) =>
  keyOf(object) === key && addonOf(object) === 'local-storage';
const configOf = (exported: ClusterExport): ConfigMap | undefined =>
  objectsOf(exported, configmaps).find(isPackaged('kube-system/local-path-config'));
const textOf = ({ data }: ConfigMap): string => data?.['config.json'] ?? '';
const pathsIn = (config: ConfigMap): string[] =>
  [...textOf(config).matchAll(/"(\/[^"]*)"/g)].map(([, path = '']) => posix.resolve(path));

/**
 * Returns the ConfigMap's paths that the old cluster's uninstall deletes, and that Balsa's provisioner would still use.
 * The provisioner avoids only paths in k3s's default data directory, and does not know of a custom `--data-dir`.
 */
const doomedPaths = (exported: ClusterExport, config: ConfigMap): string[] =>
  pathsIn(config).filter(
    (path) => !isBelow(path, k3sDataDir) && doomedDirectories(exported).some((doomed) => isBelow(path, doomed)),
  );

function hasEditedPaths(exported: ClusterExport, config: ConfigMap): boolean {
  const byFlag = flagValue(exported, 'default-local-storage-path');
  const defaults = byFlag ? [posix.resolve(byFlag)] : doomedDirectories(exported).map((path) => `${path}/storage`);
  const shape = textOf(config)
    .replace(/"\/[^"]*"/, 'PATH')
    .replace(/\s/g, '');
  return (
    shape !== '{"nodePathMap":[{"node":"DEFAULT_PATH_FOR_NON_LISTED_NODES","paths":[PATH]}]}' ||
    ![`${k3sDataDir}/storage`, ...defaults].includes(pathsIn(config)[0] ?? '')
  );
}

const isEditedClass = (storageClass: StorageClass): boolean =>
  editedFields(storageClass).length > 0 ||
  storageClass.metadata.annotations?.['storageclass.kubernetes.io/is-default-class'] !== 'true' ||
  storageClass.reclaimPolicy === 'Retain' ||
  storageClass.volumeBindingMode === 'Immediate' ||
  ['parameters', 'mountOptions', 'allowedTopologies'].some((field) => field in storageClass);

/** The StorageClass and the ConfigMap are imported together, because a path in Balsa's own class would override the ConfigMap. */
export function editedLocalStorage(exported: ClusterExport): KubernetesObject[] {
  const config = configOf(exported);
  const classes = objectsOf(exported, storageclasses).filter(isPackaged('local-path'));
  if (config === undefined || doomedPaths(exported, config).length > 0) return classes.filter(isEditedClass);
  const isEdited = classes.some(isEditedClass) || hasEditedPaths(exported, config) || editedFields(config).length > 0;
  return isEdited ? [...classes, config] : [];
}

/** The settings of the ConfigMap that Balsa's provisioner does not follow. */
export function unhonouredLocalPathConfig(exported: ClusterExport): string[] {
  const config = configOf(exported);
  if (config === undefined) return [];
  const isEditedScript = (name: string): boolean =>
    (config.data?.[name] ?? '').split('\n').some((line) => !shippedLine.test(line.trim()));
  return [
    ...['setup', 'teardown'].filter(isEditedScript).map((name) => `the script ${name}`),
    ...(textOf(config).match(/sharedFileSystemPath|setupCommand|teardownCommand/g) ?? []),
    ...(hasEditedPaths(exported, config) ? doomedPaths(exported, config) : []).map(
      (path) => `all of config.json, because k3s's uninstall deletes ${path}`,
    ),
  ];
}
