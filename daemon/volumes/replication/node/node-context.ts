import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { ApiClient, ObjectReader } from '../../../client/api-client.ts';
import { within } from '../../../lib/bounded-wait.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { PodFreezes } from '../../backups/node/reading/pod-freezes.ts';
import type { PodWorkers } from '../../directories/node/pod-workers.ts';
import type { Copy, Replication } from '../rules/record.ts';
import type { CopyOnDisk } from './copy-files.ts';
import type { DeviceStatus } from './drbd/status.ts';
import type { LocalCopy } from './local-copy.ts';

/** The methods of `LocalPathGuard` that replication calls. */
interface VolumeGuard {
  exclusive<T>(volume: string, task: () => Promise<T>): Promise<T>;
  prepare(volume: PersistentVolume, signal?: AbortSignal): Promise<void>;
}

/** What the kubelet gives to the loops of replicated volumes. */
export interface ReplicationOptions {
  readonly client: ApiClient;
  /** Only tells when to read from `client`. */
  readonly watched: ObjectReader;
  /** Reads other Nodes, which a kubelet may not. */
  readonly nodesClient?: ApiClient | undefined;
  readonly nodeName: string;
  readonly dataDir: string;
  readonly logger: Logger;
  /** Set while the node works from its checkpoint. No step is taken then. */
  readonly offline?: object | undefined;
  readonly guard: VolumeGuard;
  readonly workers: PodWorkers;
  readonly freezes: PodFreezes;
  readonly reportFreeSpace: () => Promise<void>;
}

export interface NodeContext extends ReplicationOptions {
  readonly signal: AbortSignal;
  /** Answers from the watch that the pod network has anyway. */
  nodeNamed(name: string): Promise<Node>;
}

/** The record as a server has just given it, and what the node saw afterwards. */
export interface Findings {
  readonly volume: PersistentVolume;
  readonly record: Replication;
  readonly own: Copy;
  readonly peer: Copy | undefined;
  readonly copy: LocalCopy;
  readonly disk: CopyOnDisk | undefined;
  readonly status: DeviceStatus | undefined;
}

const serverTimeoutMs = 5000;

/** The server that was asked may be the machine that has just died. A write that times out may still be made. */
export async function fromServer<T extends object>(request: Promise<T>): Promise<T> {
  const answer = await within(serverTimeoutMs, request, { ref: false });
  if (answer === undefined) throw new Error('no server answers');
  return answer;
}
