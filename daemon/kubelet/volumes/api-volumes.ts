import { removeTree } from '../../host/files.ts';
import type { Payload, PayloadFile } from './atomic-writer.ts';
import { podCertificatePayload, trustBundlePayload } from './certificates/payloads.ts';
import { removeFromMemory } from './in-memory.ts';
import {
  configMapPayload,
  credentialFile,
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
    const { name = '', items, optional, ...defaults } = request.volume.configMap ?? {};
    const payload = await configMapPayload(request, { name, items, optional }, defaults);
    return writeVolume(request, { payload, secret: false });
  },
  existing: writtenVolume,
  tearDown: removeTree,
};

export const secret: VolumePlugin = {
  name: 'kubernetes.io/secret',
  handles: (volume) => volume.secret !== undefined,
  async setUp(request) {
    const { secretName = '', items, optional, ...defaults } = request.volume.secret ?? {};
    const payload = await secretPayload(request, { name: secretName, items, optional }, defaults);
    return writeVolume(request, { payload, secret: true });
  },
  existing: writtenVolume,
  tearDown: removeFromMemory,
};

export const downwardApi: VolumePlugin = {
  name: 'kubernetes.io/downward-api',
  handles: (volume) => volume.downwardAPI !== undefined,
  setUp(request) {
    const { items, ...defaults } = request.volume.downwardAPI ?? {};
    return writeVolume(request, { payload: downwardPayload(request, items, defaults), secret: true });
  },
  existing: writtenVolume,
  tearDown: removeFromMemory,
};

async function projectedPayload(request: VolumeRequest): Promise<Payload> {
  const { sources, ...defaults } = request.volume.projected ?? {};
  const result = new Map<string, PayloadFile>();
  const add = (payload: Payload): void => {
    for (const [path, file] of payload) result.set(path, file);
  };
  for (const [index, source] of (sources ?? []).entries()) {
    const { configMap, secret, downwardAPI, serviceAccountToken, clusterTrustBundle, podCertificate } = source;
    if (configMap !== undefined) {
      const { name = '', items, optional } = configMap;
      add(await configMapPayload(request, { name, items, optional }, defaults));
    } else if (secret !== undefined) {
      const { name = '', items, optional } = secret;
      add(await secretPayload(request, { name, items, optional }, defaults));
    } else if (downwardAPI !== undefined) {
      add(downwardPayload(request, downwardAPI.items, defaults));
    } else if (serviceAccountToken !== undefined) {
      const { audience, expirationSeconds = defaultTokenSeconds, path } = serviceAccountToken;
      const { token } = await request.sources.serviceAccountToken(request.pod, audience, expirationSeconds);
      result.set(path, credentialFile(request, Buffer.from(token), serviceAccountToken));
    } else if (clusterTrustBundle !== undefined) {
      add(await trustBundlePayload(request, clusterTrustBundle));
    } else if (podCertificate !== undefined) {
      add(await podCertificatePayload(request, index, podCertificate));
    }
  }
  return result;
}

export const projected: VolumePlugin = {
  name: 'kubernetes.io/projected',
  handles: (volume) => volume.projected !== undefined,
  async setUp(request) {
    return writeVolume(request, { payload: await projectedPayload(request), secret: true });
  },
  existing: writtenVolume,
  tearDown: removeFromMemory,
};
