// Which volumes of an export are copied, and what becomes of the files of the others.
import { posix } from 'node:path';
import type { Node, PersistentVolume } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes, persistentvolumes, pods } from '../../../daemon/apimachinery/types/resources.ts';
import { provisionedBy } from '../../../daemon/apimachinery/volume-match.ts';
import { isBelow } from '../../../daemon/host/mount-table.ts';
import { nodeMatchesVolume } from '../../../daemon/volumes/directories/rules/node-match.ts';
import { directoryOf, localPathProvisioner } from '../../../daemon/volumes/directories/rules/volume.ts';
import type { OldDirectory } from '../../../daemon/volumes/operations/rules/operation.ts';
import { type ClusterExport, objectsOf } from '../export-file.ts';
import { hostnameLabel } from './node-names.ts';

export type Exported = Pick<ClusterExport, 'resources'>;

export interface CopiedVolume {
  readonly volume: PersistentVolume;
  readonly from: OldDirectory;
}

export interface OldVolumes {
  /** The volumes that become local-path volumes. */
  readonly copied: readonly CopiedVolume[];
  /** These volumes are imported as objects only. Their files stay where they are. */
  readonly others: readonly PersistentVolume[];
  /** Sentences on files that do not come along, each with the way out. */
  readonly warnings: readonly string[];
}

const provisioners = ['rancher.io/local-path', 'microk8s.io/hostpath', 'openebs.io/local', localPathProvisioner];
/** In these annotations Rancher's and MicroK8s's provisioners name the node. */
const nodeAnnotations = ['local.path.provisioner/selected-node', 'hostPathProvisionerIdentity'];
/** The directories that a distribution's uninstaller deletes. */
const dataDirectories = ['/var/lib/rancher/k3s', '/var/snap/microk8s', '/var/lib/k0s'];

/** The provisioner has made a directory for it. OpenEBS's also hands out whole devices. */
export const isProvisioned = ({ metadata }: PersistentVolume): boolean =>
  provisioners.includes(metadata.annotations?.[provisionedBy] ?? '') &&
  metadata.labels?.['openebs.io/cas-type'] !== 'local-device';

/** The directories that uninstalling the old cluster deletes. */
export function doomedDirectories(exported: Exported): string[] {
  const chosen = objectsOf<Node>(exported, nodes).flatMap(
    ({ metadata }) =>
      /"(?:--data-dir|-d)(?:=|",")(\/[^"]+)"/.exec(metadata.annotations?.['k3s.io/node-args'] ?? '')?.[1] ?? [],
  );
  return [...dataDirectories, ...chosen.map((path) => posix.resolve(path))];
}

/** The one node that has the files, also if it has left the cluster. Undefined if several may. */
function nodeOf(volume: PersistentVolume, all: readonly Node[]): string | undefined {
  const { metadata, spec } = volume;
  const matching = all.filter((node) => nodeMatchesVolume(node, volume));
  if (matching.length === 1) return matching[0]?.metadata.name;
  // A shared file system has Rancher's annotation too.
  if (spec.nodeAffinity === undefined) return metadata.annotations?.['hostPathProvisionerIdentity'];
  const named = (spec.nodeAffinity.required?.nodeSelectorTerms ?? [])
    .flatMap(({ matchExpressions = [], matchFields = [] }) => [...matchExpressions, ...matchFields])
    .flatMap(({ key, operator, values = [] }) =>
      operator === 'In' && [hostnameLabel, 'metadata.name'].includes(key) ? values : [],
    );
  return named.length === 1 ? named[0] : nodeAnnotations.map((key) => metadata.annotations?.[key]).find(Boolean);
}

function machineOf(name: string, all: readonly Node[]): string[] | undefined {
  const node = all.find(({ metadata }) => metadata.name === name);
  if (node !== undefined && all.length === 1) return undefined;
  const { addresses = [], nodeInfo } = node?.status ?? {};
  const marks = [name, node?.metadata.labels?.[hostnameLabel], nodeInfo?.machineID, nodeInfo?.bootID];
  return [...new Set([...marks, ...addresses.map(({ address }) => address)].flatMap((mark) => mark || []))];
}

export const subjectOf = ({ metadata, spec: { claimRef } }: PersistentVolume): string =>
  `the volume ${metadata.name}${claimRef ? ` of ${claimRef.namespace}/${claimRef.name}` : ''}`;

/** Whether the volume's provisioner was about to delete it. */
export const isBeingDeleted = (volume: PersistentVolume): boolean =>
  isProvisioned(volume) &&
  volume.spec.persistentVolumeReclaimPolicy === 'Delete' &&
  ['Released', 'Failed'].includes(volume.status?.phase ?? '');

const isDirectory = ({ spec }: PersistentVolume): boolean =>
  spec.volumeMode !== 'Block' && ['', 'Directory', 'DirectoryOrCreate'].includes(spec.hostPath?.type ?? '');

/** The sockets and configuration that add-ons mount from there are no user's data. */
function hostPathWarnings(exported: Exported, doomed: readonly string[], copied: readonly CopiedVolume[]): string[] {
  const storage = [...doomed.map((path) => `${path}/storage`), ...copied.map(({ from }) => from.path)];
  return objectsOf(exported, pods).flatMap(({ metadata, spec }) =>
    (spec.volumes ?? []).flatMap(({ hostPath }) =>
      hostPath !== undefined && storage.some((directory) => isBelow(hostPath.path, directory))
        ? `the pod ${metadata.namespace}/${metadata.name} goes on using the old cluster's ${hostPath.path} as a hostPath, which is not copied: give it a claim or another directory before you uninstall the old cluster`
        : [],
    ),
  );
}

export function oldVolumesOf(exported: Exported): OldVolumes {
  const all = objectsOf<Node>(exported, nodes);
  const doomed = doomedDirectories(exported);
  const [copied, others, warnings]: [CopiedVolume[], PersistentVolume[], string[]] = [[], [], []];
  for (const volume of objectsOf<PersistentVolume>(exported, persistentvolumes)) {
    const given = directoryOf(volume);
    if (given === undefined) {
      others.push(volume);
      continue;
    }
    const [path, node, subject] = [posix.resolve('/', given), nodeOf(volume, all), subjectOf(volume)];
    const isDoomed = doomed.some((directory) => isBelow(path, directory));
    // Rancher's provisioner leaves the affinity out on a shared file system.
    const isShared =
      volume.spec.nodeAffinity === undefined && volume.metadata.annotations?.[provisionedBy] === provisioners[0];
    if (isBeingDeleted(volume)) {
      others.push(volume);
      warnings.push(
        `${subject} is not copied, because its claim was deleted: to keep ${path}, set its reclaim policy to Retain and export again`,
      );
    } else if (node !== undefined && isDirectory(volume) && (isDoomed || (isProvisioned(volume) && !isShared))) {
      const overlapped = copied.find(
        ({ from }) => from.node === node && (isBelow(path, from.path) || isBelow(from.path, path)),
      );
      if (overlapped !== undefined)
        warnings.push(
          `${subject} shares files with ${subjectOf(overlapped.volume)}, and each gets a copy of its own: let their pods use one claim`,
        );
      copied.push({ volume, from: { node, path, machine: machineOf(node, all) } });
    } else {
      others.push(volume);
      const where = isShared || node === undefined ? path : `${path} on the old node ${node}`;
      warnings.push(
        isDoomed
          ? `${subject} is not copied, and uninstalling the old cluster deletes ${where}: move its files to another volume before that`
          : `${subject} is not copied: its pods use ${where} in place. On another machine, mount or copy that directory before the import, or they may start on an empty one`,
      );
    }
  }
  return { copied, others, warnings: [...warnings, ...hostPathWarnings(exported, doomed, copied)] };
}
