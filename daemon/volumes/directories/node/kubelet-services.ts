// The parts of the kubelet that local-path storage uses. The kubelet passes its own objects, which fit these interfaces.
import type {
  Container,
  ContainerFilter,
  ContainerStatus,
  FilesystemUsage,
} from '../../../../proto/generated/cri/runtime/v1/api.ts';
import type { Pod } from '../../../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { KubeletSettings } from '../../../config/kubelet-settings.ts';
import type { CgroupHost } from '../../../host/cgroup-names.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { PodFreezes } from '../../backups/node/reading/pod-freezes.ts';
import type { LocalPathGuard } from './guard.ts';

/** Every failure is a `RuntimeError`. */
interface ContainerRuntime {
  listContainers(filter?: Partial<ContainerFilter>): Promise<readonly Container[]>;
  containerStatus(id: string): Promise<ContainerStatus>;
  containerPid(id: string): Promise<number | undefined>;
  execSync(
    id: string,
    command: readonly string[],
    timeoutSeconds: number,
    signal?: AbortSignal,
  ): Promise<{ readonly exitCode: number; readonly stderr: Buffer }>;
  imageFsInfo(): Promise<readonly FilesystemUsage[]>;
}

export interface KubeletServices {
  readonly client: ApiClient;
  readonly logger: Logger;
  readonly runtime: ContainerRuntime;
  readonly events: { pod(pod: Pod, type: 'Normal' | 'Warning', reason: string, message: string): void };
  readonly paths: { readonly root: string };
  readonly settings: KubeletSettings;
  readonly cgroups: CgroupHost;
  readonly localPaths: LocalPathGuard;
  readonly freezes: PodFreezes;
}
