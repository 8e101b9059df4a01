import { chmod, chown, mkdir, readdir, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessOptional } from '../../apimachinery/api-error.ts';
import type { DownwardAPIVolumeFile, KeyToPath } from '../../apimachinery/types/core-v1.ts';
import { fieldValue, resourceValue } from '../container/downward.ts';
import { decodeSecret } from '../container/environment.ts';
import { diagnosed, ifObjectMissing, missingKey } from '../diagnosis/diagnosed-error.ts';
import { currentVersion, type Payload, type PayloadFile, writePayload } from './atomic-writer.ts';
import { makeInMemory } from './in-memory.ts';
import { makeNestedMountPoints } from './nested-mounts.ts';
import { applyFsGroup, ownFiles } from './ownership.ts';
import type { MountedVolume, VolumeRequest } from './plugin.ts';

export const defaultFileMode = 0o644;

interface KeyedSource {
  readonly name: string;
  readonly items: readonly KeyToPath[] | undefined;
  readonly optional: boolean | undefined;
}

/** All keys, or those of `items` under the paths and modes they name. */
function selectKeys(
  data: ReadonlyMap<string, Buffer>,
  { items, optional }: KeyedSource,
  mode: number,
  missing: (key: string, index: number) => Error,
): Payload {
  if (items === undefined || items.length === 0)
    return new Map([...data].map(([key, bytes]) => [key, { data: bytes, mode }]));
  const result = new Map<string, PayloadFile>();
  for (const [index, item] of items.entries()) {
    const bytes = data.get(item.key);
    if (bytes !== undefined) result.set(item.path, { data: bytes, mode: item.mode ?? mode });
    else if (optional !== true) throw missing(item.key, index);
  }
  return result;
}

export async function configMapPayload(request: VolumeRequest, source: KeyedSource, mode: number): Promise<Payload> {
  const namespace = request.pod.metadata?.namespace ?? '';
  const map = await unlessOptional(source.optional, request.sources.configMap(namespace, source.name)).catch(
    ifObjectMissing('ConfigMap', source.name, 'configMap.name'),
  );
  const data = new Map<string, Buffer>();
  for (const [key, value] of Object.entries(map?.data ?? {})) data.set(key, Buffer.from(value));
  for (const [key, value] of Object.entries(map?.binaryData ?? {})) data.set(key, Buffer.from(value, 'base64'));
  return selectKeys(data, source, mode, (key, index) =>
    diagnosed(
      new Error(`configmap references non-existent config key: ${key}`),
      missingKey('ConfigMap', source.name, key, `configMap.items[${index}].key`),
    ),
  );
}

export async function secretPayload(request: VolumeRequest, source: KeyedSource, mode: number): Promise<Payload> {
  const namespace = request.pod.metadata?.namespace ?? '';
  const secret = await unlessOptional(source.optional, request.sources.secret(namespace, source.name)).catch(
    ifObjectMissing('Secret', source.name, 'secret.secretName'),
  );
  const data = new Map(Object.entries(secret?.data ?? {}).map(([key, value]) => [key, decodeSecret(value)]));
  return selectKeys(data, source, mode, (key, index) =>
    diagnosed(
      new Error(`references non-existent secret key: ${key}`),
      missingKey('Secret', source.name, key, `secret.items[${index}].key`),
    ),
  );
}

export function downwardPayload(
  { pod, facts }: VolumeRequest,
  items: readonly DownwardAPIVolumeFile[] | undefined,
  mode: number,
): Payload {
  const result = new Map<string, PayloadFile>();
  for (const item of items ?? []) {
    const text =
      item.fieldRef !== undefined
        ? fieldValue(pod, item.fieldRef.fieldPath, facts)
        : item.resourceFieldRef !== undefined
          ? resourceValue(pod, item.resourceFieldRef, facts)
          : '';
    result.set(item.path, { data: Buffer.from(text), mode: item.mode ?? mode });
  }
  return result;
}

interface WriteOptions {
  readonly payload: Payload;
  /** May be secret, so it is kept in memory. */
  readonly secret: boolean;
  /** The files that belong to another user than root. */
  readonly user?: { readonly uid: number; readonly files: readonly string[] } | undefined;
}

/** Writes the payload into the volume's directory, owned as the pod asks. */
export async function writeVolume(request: VolumeRequest, options: WriteOptions): Promise<MountedVolume> {
  const { payload, secret, user } = options;
  const { pod, directory } = request;
  const path = secret ? await makeInMemory(request) : directory;
  await mkdir(path, { recursive: true });
  if ((await readdir(path)).length === 0) {
    // Containers mount it read-only, whatever its mode says.
    await chmod(path, secret ? 0o1777 : 0o777);
    await applyFsGroup(pod, path, false, { files: ownFiles });
  }
  await writePayload(path, payload, async (version) => {
    if (user !== undefined) for (const name of user.files) await chown(join(version, name), user.uid, -1);
    await applyFsGroup(pod, version, true, { files: ownFiles });
  });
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
