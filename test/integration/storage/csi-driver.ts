import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Server, ServerCredentials, type ServerUnaryCall, type sendUnaryData, status } from '@grpc/grpc-js';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import {
  NodeServiceCapability_RPC_Type as Capability,
  IdentityService,
  type NodePublishVolumeRequest,
  NodeService,
  VolumeUsage_Unit as Unit,
} from '../../../proto/generated/csi/v1/csi.ts';
import { RegistrationService } from '../../../proto/generated/pluginregistration/v1/api.ts';

/**
 * A storage driver as small as one can be: a volume is a directory below `data`, staged and published by bind mounts. It is laid
 * out as drivers are: one socket for itself, one by which the kubelet finds it. Each call is a line of its log.
 *
 * Files in `data` change a volume. `<volume>.device` is its block device. `<volume>.<method>` holds the name of a gRPC status that the
 * method fails with, or `silence`: the work is done, and never answered.
 *
 * Arguments: name, node, directory of its own socket, that directory as the kubelet knows it, directory of the other socket, data.
 */
const [name = '', node = '', directory = '', knownAs = '', registry = '', data = ''] = process.argv.slice(2);

function answer<Request, Response>(handle: (request: Request) => Response) {
  return (call: ServerUnaryCall<Request, Response>, callback: sendUnaryData<Response>): void => {
    const method = call.getPath().split('/').at(-1);
    console.log(
      JSON.stringify({ method, ...call.request }, (_, value) => (typeof value === 'bigint' ? Number(value) : value)),
    );
    const faultFile = join(data, `${(call.request as { volumeId?: string }).volumeId}.${method}`);
    const fault = existsSync(faultFile) ? readFileSync(faultFile, 'utf8') : '';
    if (fault in status) {
      callback({ code: status[fault as keyof typeof status], details: 'refused' });
      return;
    }
    try {
      const response = handle(call.request);
      if (fault !== 'silence') callback(null, response);
    } catch (error) {
      callback({ code: status.INTERNAL, details: errorMessage(error) });
    }
  };
}

const isMounted = (path: string): boolean => spawnSync('mountpoint', ['-q', path]).status === 0;

function bind(from: string, to: string): void {
  mkdirSync(from, { recursive: true });
  mkdirSync(to, { recursive: true });
  if (!isMounted(to)) execFileSync('mount', ['--bind', from, to]);
}

/** No disk is needed to see whether a device arrives. */
function passDevice(device: string, to: string): void {
  if (isMounted(to)) return;
  writeFileSync(to, '');
  execFileSync('mount', ['--bind', existsSync(device) ? device : '/dev/zero', to]);
}

function unbind(path: string): void {
  if (isMounted(path)) execFileSync('umount', [path]);
  rmSync(path, { recursive: true, force: true });
}

const able = [Capability.STAGE_UNSTAGE_VOLUME, Capability.GET_VOLUME_STATS, Capability.EXPAND_VOLUME];
const driver = new Server();
driver.addService(IdentityService, {
  getPluginInfo: answer(() => ({ name, vendorVersion: '1', manifest: {} })),
  probe: answer(() => ({})),
});
driver.addService(NodeService, {
  nodeGetInfo: answer(() => ({
    nodeId: `id-of-${node}`,
    maxVolumesPerNode: 8n,
    accessibleTopology: { segments: { [`topology.${name}/rack`]: 'r1' } },
  })),
  nodeGetCapabilities: answer(() => ({
    capabilities: able.map((type) => ({ type: { $case: 'rpc', value: { type } } })),
  })),
  nodeStageVolume: answer((request: { volumeId: string; stagingTargetPath: string }) => {
    if (request.volumeId === 'broken') throw new Error('this volume is broken');
    bind(join(data, request.volumeId), request.stagingTargetPath);
    return {};
  }),
  nodeUnstageVolume: answer((request: { stagingTargetPath: string }) => {
    unbind(request.stagingTargetPath);
    return {};
  }),
  nodePublishVolume: answer((request: NodePublishVolumeRequest) => {
    const { volumeId, stagingTargetPath, targetPath, volumeCapability } = request;
    if (volumeCapability?.accessType?.$case === 'block') passDevice(join(data, `${volumeId}.device`), targetPath);
    else bind(stagingTargetPath || join(data, volumeId), targetPath);
    return {};
  }),
  nodeUnpublishVolume: answer((request: { targetPath: string }) => {
    unbind(request.targetPath);
    return {};
  }),
  nodeGetVolumeStats: answer(() => ({
    usage: [
      { unit: Unit.BYTES, total: 1000n, used: 400n, available: 600n },
      { unit: Unit.INODES, total: 100n, used: 4n, available: 96n },
    ],
  })),
  nodeExpandVolume: answer((request: { capacityRange?: { requiredBytes: bigint } }) => ({
    capacityBytes: request.capacityRange?.requiredBytes ?? 0n,
  })),
});

const registrar = new Server();
registrar.addService(RegistrationService, {
  getInfo: answer(() => ({
    type: 'CSIPlugin',
    name,
    endpoint: join(knownAs, 'csi.sock'),
    supportedVersions: ['1.0.0'],
  })),
  notifyRegistrationStatus: answer(() => ({})),
});

async function listen(server: Server, path: string): Promise<void> {
  rmSync(path, { force: true });
  await new Promise<void>((resolve, reject) => {
    server.bindAsync(`unix://${path}`, ServerCredentials.createInsecure(), (error) =>
      error ? reject(error) : resolve(),
    );
  });
}

const found = join(registry, `${name}-reg.sock`);
await listen(driver, join(directory, 'csi.sock'));
await listen(registrar, found);
process.once('SIGTERM', () => {
  rmSync(found, { force: true });
  process.exit(0);
});
