import {
  NodeServiceCapability_RPC_Type as Capability,
  NodeService as Node,
  type NodeExpandVolumeRequest,
  type NodeGetInfoResponse,
  type NodeGetVolumeStatsResponse,
  type NodePublishVolumeRequest,
  type NodeStageVolumeRequest,
} from '../../../proto/generated/csi/v1/csi.ts';
import { isRuntimeError, RuntimeError } from '../../host/runtime-error.ts';
import { customaryRoot, fromCustomary, toCustomary } from '../customary-root.ts';
import type { KubeletPaths } from '../paths.ts';
import { connectUnary, type UnaryClient } from '../unary-client.ts';

const timeoutMs = 120_000;
/** The timeout is short, because a request for statistics waits for all volumes. */
const statsTimeoutMs = 5000;

export { Capability };

/** After these, the driver may still be working on the call. */
const uncertainCodes = ['Canceled', 'DeadlineExceeded', 'Unavailable', 'ResourceExhausted', 'Aborted'] as const;

export const isFinalError = (error: unknown): boolean =>
  error instanceof RuntimeError && !uncertainCodes.some((code) => isRuntimeError(error, code));

/** A storage driver's process on this node. Paths that go in are the kubelet's; the driver is told them by its own names. */
export class CsiDriver {
  readonly name: string;
  readonly #client: UnaryClient;
  readonly #named: (path: string) => string;
  #capabilities: ReadonlySet<Capability> | undefined;

  /** `endpoint`: the path of its socket, as the driver names it. */
  constructor(name: string, endpoint: string, paths: KubeletPaths) {
    this.name = name;
    this.#client = connectUnary(`unix://${fromCustomary(paths, endpoint)}`);
    // A driver that was told another directory names its socket in that.
    const isCustomary = endpoint.startsWith(`${customaryRoot}/`);
    this.#named = isCustomary ? (path) => toCustomary(paths, path) : (path) => path;
  }

  async can(capability: Capability): Promise<boolean> {
    if (this.#capabilities === undefined) {
      const { capabilities } = await this.#client.call(Node.nodeGetCapabilities, {}, timeoutMs);
      this.#capabilities = new Set(capabilities.flatMap(({ type }) => (type === undefined ? [] : [type.value.type])));
    }
    return this.#capabilities.has(capability);
  }

  info(): Promise<NodeGetInfoResponse> {
    return this.#client.call(Node.nodeGetInfo, {}, timeoutMs);
  }

  async stage(request: NodeStageVolumeRequest): Promise<void> {
    const stagingTargetPath = this.#named(request.stagingTargetPath);
    await this.#client.call(Node.nodeStageVolume, { ...request, stagingTargetPath }, timeoutMs);
  }

  async unstage(volumeId: string, path: string): Promise<void> {
    const stagingTargetPath = this.#named(path);
    await this.#client.call(Node.nodeUnstageVolume, { volumeId, stagingTargetPath }, timeoutMs);
  }

  async publish(request: NodePublishVolumeRequest): Promise<void> {
    const targetPath = this.#named(request.targetPath);
    const stagingTargetPath = this.#named(request.stagingTargetPath);
    await this.#client.call(Node.nodePublishVolume, { ...request, targetPath, stagingTargetPath }, timeoutMs);
  }

  async unpublish(volumeId: string, path: string): Promise<void> {
    await this.#client.call(Node.nodeUnpublishVolume, { volumeId, targetPath: this.#named(path) }, timeoutMs);
  }

  stats(volumeId: string, path: string): Promise<NodeGetVolumeStatsResponse> {
    const request = { volumeId, volumePath: this.#named(path), stagingTargetPath: '' };
    return this.#client.call(Node.nodeGetVolumeStats, request, statsTimeoutMs);
  }

  async expand(request: NodeExpandVolumeRequest): Promise<bigint> {
    const volumePath = this.#named(request.volumePath);
    const stagingTargetPath = this.#named(request.stagingTargetPath);
    const all = { ...request, volumePath, stagingTargetPath };
    return (await this.#client.call(Node.nodeExpandVolume, all, timeoutMs)).capacityBytes;
  }

  close(): void {
    this.#client.close();
  }
}
