import { removeTree } from '../../host/files.ts';
import type { Payload, PayloadFile } from './atomic-writer.ts';
import { removeFromMemory } from './in-memory.ts';
import { commonUser } from './ownership.ts';
import {
  configMapPayload,
  defaultFileMode,
  downwardPayload,
  secretPayload,
  writeVolume,
  writtenVolume,
} from './payload.ts';
import type { VolumePlugin, VolumeRequest } from './plugin.ts';

const defaultTokenSeconds = 3600;

export const configMap: VolumePlugin = {
  name: 'kubernetes.io/configmap',
  handles: (volume) => volume.configMap !== undefined,
  async setUp(request) {
    const { name = '', items, optional, defaultMode = defaultFileMode } = request.volume.configMap ?? {};
    const payload = await configMapPayload(request, { name, items, optional }, defaultMode);
    return writeVolume(request, { payload, secret: false });
  },
  existing: writtenVolume,
  tearDown: removeTree,
};

export const secret: VolumePlugin = {
  name: 'kubernetes.io/secret',
  handles: (volume) => volume.secret !== undefined,
  async setUp(request) {
    const { secretName = '', items, optional, defaultMode = defaultFileMode } = request.volume.secret ?? {};
    const payload = await secretPayload(request, { name: secretName, items, optional }, defaultMode);
    return writeVolume(request, { payload, secret: true });
  },
  existing: writtenVolume,
  tearDown: removeFromMemory,
};

export const downwardApi: VolumePlugin = {
  name: 'kubernetes.io/downward-api',
  handles: (volume) => volume.downwardAPI !== undefined,
  setUp(request) {
    const { items, defaultMode = defaultFileMode } = request.volume.downwardAPI ?? {};
    return writeVolume(request, { payload: downwardPayload(request, items, defaultMode), secret: true });
  },
  existing: writtenVolume,
  tearDown: removeFromMemory,
};

/** A token is for its reader alone where the pod says who that is. */
function tokenMode(request: VolumeRequest, defaultMode: number): number {
  const restricted = request.pod.spec?.securityContext?.fsGroup !== undefined || commonUser(request.pod) !== undefined;
  return restricted ? 0o600 : defaultMode;
}

async function projectedPayload(request: VolumeRequest): Promise<Payload> {
  const { sources, defaultMode = defaultFileMode } = request.volume.projected ?? {};
  const result = new Map<string, PayloadFile>();
  const add = (payload: Payload): void => {
    for (const [path, file] of payload) result.set(path, file);
  };
  for (const { configMap, secret, downwardAPI, serviceAccountToken } of sources ?? []) {
    if (configMap !== undefined) {
      const { name = '', items, optional } = configMap;
      add(await configMapPayload(request, { name, items, optional }, defaultMode));
    } else if (secret !== undefined) {
      const { name = '', items, optional } = secret;
      add(await secretPayload(request, { name, items, optional }, defaultMode));
    } else if (downwardAPI !== undefined) {
      add(downwardPayload(request, downwardAPI.items, defaultMode));
    } else if (serviceAccountToken !== undefined) {
      const { audience, expirationSeconds = defaultTokenSeconds, path } = serviceAccountToken;
      const { token } = await request.sources.serviceAccountToken(request.pod, audience, expirationSeconds);
      add(new Map([[path, { data: Buffer.from(token), mode: tokenMode(request, defaultMode) }]]));
    }
  }
  return result;
}

export const projected: VolumePlugin = {
  name: 'kubernetes.io/projected',
  handles: (volume) => volume.projected !== undefined,
  async setUp(request) {
    const tokens = (request.volume.projected?.sources ?? []).flatMap((one) => one.serviceAccountToken?.path ?? []);
    const uid = commonUser(request.pod);
    const user = uid === undefined ? undefined : { uid, files: tokens };
    return writeVolume(request, { payload: await projectedPayload(request), secret: true, user });
  },
  existing: writtenVolume,
  tearDown: removeFromMemory,
};
