import { chown, mkdir, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessOptional } from '../../apimachinery/api-error.ts';
import type { DownwardAPIVolumeFile, KeyToPath } from '../../apimachinery/types/core-v1.ts';
import { own } from '../../lib/own-keys.ts';
import { fieldValue, resourceValue } from '../container/downward.ts';
import { diagnosed, ifObjectMissing, missingKey } from '../diagnosis/diagnosed-error.ts';
import { currentVersion, type Payload, type PayloadFile, writePayload } from './atomic-writer.ts';
import { filesFor, makeInMemory } from './in-memory.ts';
import { makeNestedMountPoints } from './nested-mounts.ts';
import { applyFsGroup, commonUser, ownFiles } from './ownership.ts';
import type { MountedVolume, VolumeRequest } from './plugin.ts';

const defaultFileMode = 0o644;

/** The mode and the owner of a volume's files, unless their items name others. */
export interface FileDefaults {
  readonly defaultMode?: number;
  readonly defaultUser?: number;
}

const itemFile = (data: Buffer, item: Pick<KeyToPath, 'mode' | 'user'>, defaults: FileDefaults): PayloadFile => ({
  data,
  mode: item.mode ?? defaults.defaultMode ?? defaultFileMode,
  user: item.user ?? defaults.defaultUser,
});

/** The file of a projected token or key. It is for its reader alone where the pod says who that is. */
export function credentialFile({ pod, volume }: VolumeRequest, data: Buffer, source: { user?: number }): PayloadFile {
  const file = itemFile(data, source, volume.projected ?? {});
  const user = file.user ?? commonUser(pod);
  const hasReader = user !== undefined || pod.spec.securityContext?.fsGroup !== undefined;
  return hasReader ? { data, mode: 0o600, user } : file;
}

const maxPodBytes = 128 * 1024 * 1024;
const pageBytes = 4096;

/**
 * Returns `countPayloadFile` for one set-up of a pod's volumes. A pod may name one key thousands of times, and the copies are in this
 * process and in the node's memory, outside the pod's limits.
 */
export function payloadCounter(): (bytes: number) => void {
  let totalBytes = 0;
  return (bytes) => {
    totalBytes += Math.max(bytes, pageBytes);
    if (totalBytes > maxPodBytes)
      throw new Error(
        "the pod's configMap, secret, downwardAPI and projected volumes have more than 128 MiB: use an image volume or a claim",
      );
  };
}

interface KeyedSource {
  readonly name: string;
  readonly items: readonly KeyToPath[] | undefined;
  readonly optional: boolean | undefined;
}

/** The keys of a ConfigMap or Secret. Only those that are used are decoded. */
interface Keys {
  all(): string[];
  read(key: string): Buffer | undefined;
}

/** All keys, or those of `items` under the paths and modes they name. */
function selectKeys(
  { countPayloadFile }: VolumeRequest,
  keys: Keys,
  { items, optional }: KeyedSource,
  defaults: FileDefaults,
  missing: (key: string, index: number) => Error,
): Payload {
  const selected: readonly KeyToPath[] = items?.length ? items : keys.all().map((key) => ({ key, path: key }));
  const result = new Map<string, PayloadFile>();
  for (const [index, item] of selected.entries()) {
    const data = keys.read(item.key);
    countPayloadFile(data?.length ?? 0);
    if (data !== undefined) result.set(item.path, itemFile(data, item, defaults));
    else if (optional !== true) throw missing(item.key, index);
  }
  return result;
}

const decoded = (text: string | undefined, encoding: BufferEncoding): Buffer | undefined =>
  text === undefined ? undefined : Buffer.from(text, encoding);

export async function configMapPayload(
  request: VolumeRequest,
  source: KeyedSource,
  defaults: FileDefaults,
): Promise<Payload> {
  const namespace = request.pod.metadata?.namespace ?? '';
  const map = await unlessOptional(source.optional, request.sources.configMap(namespace, source.name)).catch(
    ifObjectMissing('ConfigMap', source.name, 'configMap.name'),
  );
  const keys: Keys = {
    all: () => Object.keys({ ...map?.data, ...map?.binaryData }),
    read: (key) => decoded(own(map?.binaryData, key), 'base64') ?? decoded(own(map?.data, key), 'utf8'),
  };
  return selectKeys(request, keys, source, defaults, (key, index) =>
    diagnosed(
      new Error(`configmap references non-existent config key: ${key}`),
      missingKey('ConfigMap', source.name, key, `configMap.items[${index}].key`),
    ),
  );
}

export async function secretPayload(
  request: VolumeRequest,
  source: KeyedSource,
  defaults: FileDefaults,
): Promise<Payload> {
  const namespace = request.pod.metadata?.namespace ?? '';
  const secret = await unlessOptional(source.optional, request.sources.secret(namespace, source.name)).catch(
    ifObjectMissing('Secret', source.name, 'secret.secretName'),
  );
  const keys: Keys = {
    all: () => Object.keys(secret?.data ?? {}),
    read: (key) => decoded(own(secret?.data, key), 'base64'),
  };
  return selectKeys(request, keys, source, defaults, (key, index) =>
    diagnosed(
      new Error(`references non-existent secret key: ${key}`),
      missingKey('Secret', source.name, key, `secret.items[${index}].key`),
    ),
  );
}

export function downwardPayload(
  { pod, facts, countPayloadFile }: VolumeRequest,
  items: readonly DownwardAPIVolumeFile[] | undefined,
  defaults: FileDefaults,
): Payload {
  const result = new Map<string, PayloadFile>();
  for (const item of items ?? []) {
    const text =
      item.fieldRef !== undefined
        ? fieldValue(pod, item.fieldRef.fieldPath, facts)
        : item.resourceFieldRef !== undefined
          ? resourceValue(pod, item.resourceFieldRef, facts)
          : '';
    countPayloadFile(text.length);
    result.set(item.path, itemFile(Buffer.from(text), item, defaults));
  }
  return result;
}

interface WriteOptions {
  readonly payload: Payload;
  /** May be secret, so it is kept in memory. */
  readonly secret: boolean;
}

/** Writes the payload into the volume's directory, owned as the pod asks. */
export async function writeVolume(request: VolumeRequest, options: WriteOptions): Promise<MountedVolume> {
  const { payload, secret } = options;
  const { pod, directory } = request;
  const path = secret ? await makeInMemory(request) : directory;
  if (!secret) await mkdir(path, { recursive: true });
  const files = filesFor(path, payload);
  if ((await files.readdir(path, { withFileTypes: true })).length === 0) {
    // Containers mount it read-only, whatever its mode says.
    await files.chmod(path, secret ? 0o1777 : 0o777);
    await applyFsGroup(pod, path, false, { files: ownFiles });
  }
  const setOwners = async (version: string): Promise<void> => {
    for (const [name, { user }] of payload) if (user !== undefined) await chown(join(version, name), user, -1);
    await applyFsGroup(pod, version, true, { files: ownFiles });
  };
  await writePayload(path, payload, setOwners, files);
  await makeNestedMountPoints(pod, request.volume.name, path);
  return volumeAt(path, secret);
}

function volumeAt(path: string, secret: boolean): MountedVolume {
  return { path, readOnly: true, relabel: true, measure: secret ? 'node-memory' : 'node-disk' };
}

/** The volume with the payload that was last written to it, if any. */
export async function writtenVolume({ directory, volume }: VolumeRequest): Promise<MountedVolume | undefined> {
  if ((await currentVersion(directory)) === undefined) return undefined;
  return volumeAt(await realpath(directory), volume.configMap === undefined);
}
