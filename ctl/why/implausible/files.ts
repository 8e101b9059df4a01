/** Paths that a container's settings or its log name, against what its mounts put there. */

import { posix } from 'node:path';
import { containersOf } from '../../../daemon/apimachinery/pod-containers.ts';
import type { Volume, VolumeMount } from '../../../daemon/apimachinery/types/core-v1.ts';
import { configmaps } from '../../../daemon/apimachinery/types/resources.ts';
import { typoOf } from '../../../daemon/lib/near-name.ts';
import { filesOf, keysOf, originOf, type Setting } from '../settings/settings.ts';
import { some } from '../words.ts';
import { type Doubts, type Inspected, type Inspection, logged } from './doubt.ts';

const maxPaths = 60;

interface Wanted {
  readonly path: string;
  /** The setting that names the path. */
  readonly setting?: Setting | undefined;
  /** The complaint that names the path. */
  readonly line?: string | undefined;
}

interface Held {
  readonly volume: Volume;
  /** Undefined: its files are not known. */
  readonly files: readonly Setting[] | undefined;
  /** This container's mounts of the volume. */
  readonly mounts: readonly VolumeMount[];
}

const pathsIn = (text: string): string[] =>
  [...text.matchAll(/(?<![\w/:.$})*-])(?:\/[\w@.+-]{1,100}){1,12}(?![\w/$*{@.+-]|\/\$)/g)].map(([path]) =>
    posix.normalize(path.replace(/\.$/, '')),
  );

function wantedPaths({ settings, complaints }: Inspected): Wanted[] {
  const wanted = new Map<string, Wanted>();
  for (const line of complaints) for (const path of pathsIn(line)) wanted.set(path, wanted.get(path) ?? { path, line });
  for (const setting of settings.filter(({ isSecret }) => !isSecret))
    for (const path of pathsIn(setting.text.replace(/^[ \t]*#.*$/gm, '')))
      wanted.set(path, { path, setting, ...wanted.get(path) });
  return [...wanted.values()].slice(0, maxPaths);
}

const heldBy = ({ pod, container, walk }: Inspected): Held[] =>
  (pod.spec.volumes ?? [])
    .filter(({ name }) => !name.startsWith('kube-api-access-'))
    .map((volume) => ({
      volume,
      files: filesOf(pod, volume, walk.facts),
      mounts: container.volumeMounts?.filter(({ name }) => name === volume.name) ?? [],
    }));

const isBelow = (path: string, directory: string): boolean => `${path}/`.startsWith(posix.join(directory, '/'));
const hasFileNamed = ({ files }: Held, path: string): boolean =>
  files?.some(({ name }) => posix.basename(name) === posix.basename(path)) ?? false;

const who = ({ setting, path }: Wanted): string => `${setting ? originOf(setting) : 'its program'} needs ${path}`;

function sourceText({ configMap, secret, projected }: Volume): string {
  if (projected)
    return ` (projected, with the sources ${some(projected.sources?.map((one) => (one.configMap ?? one.secret)?.name) ?? []) || 'none'})`;
  if (configMap) return ` (configMap ${configMap.name}${configMap.items ? ', by its items' : ''})`;
  return secret ? ` (secretName ${secret.secretName}${secret.items ? ', by its items' : ''})` : '';
}

/** ConfigMaps beside the pod that have a key of the file's name. */
function keptElsewhere(path: string, { pod, walk, suspicion }: Inspected): string | undefined {
  const all = suspicion && walk.facts.list(configmaps, { namespace: pod.metadata.namespace, quiet: true });
  const names = some(
    (all || []).filter((one) => keysOf(one).includes(posix.basename(path))).map((one) => one.metadata.name),
  );
  return names ? `ConfigMap ${names} has the key ${posix.basename(path)}` : undefined;
}

/** The path is in a mount whose files are known, and is none of them. */
function notInVolume(wanted: Wanted, mount: VolumeMount, all: readonly Held[], inspected: Inspected): Doubts {
  const { volume, files } = all.find(({ mounts }) => mounts.includes(mount))!;
  const inside = posix.join(mount.subPath ?? '', posix.relative(mount.mountPath, wanted.path));
  const names = files?.map(({ name }) => name);
  if (names === undefined && wanted.line) {
    const source = volume.hostPath
      ? `hostPath ${volume.hostPath.path}`
      : volume.persistentVolumeClaim
        ? `claimName ${volume.persistentVolumeClaim.claimName}`
        : Object.keys(volume).find((key) => key !== 'name');
    const summary = `an error in its log mentions ${wanted.path}, which is in volume ${volume.name} (${source}) at mountPath ${mount.mountPath}${mount.readOnly ? ', readOnly' : ''}`;
    return [{ weight: 'possible', summary, next: 'check that volume' }];
  }
  if (names === undefined || inside === '.' || names.some((name) => isBelow(name, inside))) return [];
  // A failed write and a wrong subPath have checks of their own.
  if (/read-only file ?system/i.test(wanted.line ?? '')) return [];
  if (mount.subPath && inside === posix.normalize(mount.subPath)) return [];
  const near = typoOf(inside, names);
  const other = all.find((held) => held.volume !== volume && hasFileNamed(held, inside));
  const elsewhere = keptElsewhere(inside, inspected);
  const lacks = `${who(wanted)}, but volume ${volume.name}${sourceText(volume)} at mountPath ${mount.mountPath} has no file ${inside}`;
  return {
    weight: near && wanted.line ? 'proven' : near ? 'odd' : wanted.line || other || elsewhere ? 'likely' : 'possible',
    summary: `${lacks}${near ? `; it has ${near}` : ''}`,
    evidence: [
      `its files: ${some(names, 8) || 'none'}`,
      other &&
        `volume ${other.volume.name} has that file; in volumeMounts it is at ${some(other.mounts.map((one) => one.mountPath)) || 'no path'}`,
      elsewhere,
      logged(wanted.line),
    ],
    next: near
      ? 'correct one of the two names'
      : `add the file to the volume, or correct volumeMounts; the volume hides all that the image has in ${mount.mountPath}`,
  };
}

/** The mount whose path is a misspelling of the beginning of `path`. */
function nearMount(path: string, mounts: readonly VolumeMount[]): VolumeMount | undefined {
  return mounts.find(({ mountPath }) => {
    const parts = posix.normalize(mountPath).replace(/\/$/, '').split('/');
    const start = path.split('/').slice(0, parts.length);
    const differing = parts.flatMap((part, index) =>
      part === start[index] ? [] : ([[part, start[index] ?? '']] as const),
    );
    return differing.length === 1 && typoOf(differing[0]![0], [differing[0]![1]]) !== undefined;
  });
}

/** No mount of the container has the path. */
function notMounted(
  wanted: Wanted,
  unasked: readonly VolumeMount[],
  all: readonly Held[],
  inspected: Inspected,
): Doubts {
  const { pod, container } = inspected;
  const { path, line } = wanted;
  const found = { evidence: [logged(line)], next: 'correct the path, or volumeMounts' };
  const near = nearMount(path, unasked);
  if (near !== undefined)
    return {
      ...found,
      weight: line ? 'odd' : 'likely',
      summary: `${who(wanted)}, but volume ${near.name} has the mountPath ${near.mountPath}`,
    };
  const holder = all.find((held) => hasFileNamed(held, path));
  if (holder !== undefined) {
    const places = some(holder.mounts.map(({ mountPath }) => mountPath));
    const where = places ? `has the mountPath ${places}` : `is not in the volumeMounts of container ${container.name}`;
    const summary = `${who(wanted)}; volume ${holder.volume.name} has that file, but ${where}`;
    return [{ ...found, weight: line ? 'likely' : 'possible', summary }];
  }
  if (line === undefined) return [];
  const containers = containersOf(pod);
  const mounts = containers.flatMap((one) => (one.volumeMounts ?? []).map((mount) => ({ ...mount, user: one.name })));
  const sibling = mounts.find(({ mountPath }) => isBelow(path, mountPath));
  const unused = all.filter(({ volume }) => !mounts.some(({ name }) => name === volume.name));
  const reason =
    (sibling && `container ${sibling.user} has volume ${sibling.name} there`) ??
    (unused.length > 0 ? `no container mounts volume ${some(unused.map(({ volume }) => volume.name))}` : undefined) ??
    keptElsewhere(path, inspected);
  const lacks = `${who(wanted)}, which is in none of the volumeMounts of container ${container.name}`;
  if (reason) return [{ ...found, weight: 'likely', summary: `${lacks}; ${reason}` }];
  const places = some(unasked.map(({ name, mountPath }) => `volume ${name} has the mountPath ${mountPath}`));
  // Programs also give advice that names files of the host.
  const isFailure =
    /no such|not (found|exist)|cannot|can't|unable|denied|read-only|ENOENT|failed to/i.test(line) &&
    !/\bwarn/i.test(line);
  return isFailure && path.lastIndexOf('/') > 0
    ? [{ ...found, weight: 'possible', summary: places ? `${lacks}; ${places}` : lacks }]
    : [];
}

const paths: Inspection = (inspected) => {
  const all = heldBy(inspected);
  const wanted = wantedPaths(inspected);
  const mounts = all.flatMap((held) => held.mounts).sort((a, b) => b.mountPath.length - a.mountPath.length);
  // A mount that the settings use is where it should be.
  const unasked = mounts.filter(({ mountPath }) => !wanted.some(({ path, line }) => !line && isBelow(path, mountPath)));
  const doubts = wanted.flatMap((one) => {
    if (/^\/(var\/run|run)\/secrets\/kubernetes\.io|^\/(dev|proc|sys)\//.test(one.path)) return [];
    const mount = mounts.find(({ mountPath }) => isBelow(one.path, mountPath));
    if (mount !== undefined) return notInVolume(one, mount, all, inspected);
    return mounts.some(({ mountPath }) => isBelow(mountPath, one.path)) ? [] : notMounted(one, unasked, all, inspected);
  });
  // One wrong mount spoils many paths.
  const firm = doubts.find(({ weight }) => weight === 'proven') ?? doubts.find(({ weight }) => weight !== 'possible');
  return firm ? [firm] : doubts.slice(0, 2);
};

const mountsAlone: Inspection = (inspected) =>
  heldBy(inspected).flatMap(({ volume, files, mounts }): Doubts => {
    const { pod, complaints } = inspected;
    const asDirectory = mounts.find(
      ({ mountPath, subPath }) =>
        !subPath && /\.\w+$/.test(mountPath) && files?.some(({ name }) => name === posix.basename(mountPath)),
    );
    if (asDirectory !== undefined) {
      const file = posix.basename(asDirectory.mountPath);
      const summary = `the mount of volume ${volume.name} has no subPath, so ${asDirectory.mountPath} is a directory, with the file ${file} in it`;
      return [{ weight: 'odd', summary, next: `set subPath to ${file}` }];
    }
    const mode = (volume.configMap ?? volume.secret ?? volume.projected)?.defaultMode;
    if (mode !== undefined && /^4[04][04]$|^5[05][05]$/.test(String(mode))) {
      const isDenied = complaints.some((line) => /denied|permission/i.test(line));
      const summary = `volume ${volume.name} has the defaultMode ${mode} in decimal, which is 0${mode.toString(8)} in octal`;
      return {
        weight: isDenied ? 'likely' : 'possible',
        summary,
        next: `write 0${mode} in YAML, or ${Number.parseInt(String(mode), 8)} in JSON`,
      };
    }
    const users = containersOf(pod).flatMap(({ volumeMounts = [], volumeDevices = [] }) => [
      ...volumeMounts,
      ...volumeDevices,
    ]);
    if (users.some(({ name }) => name === volume.name)) return [];
    return { weight: 'possible', summary: `volume ${volume.name} is in no container's volumeMounts`, next: 'mount it' };
  });

export const fileInspections: readonly Inspection[] = [paths, mountsAlone];
