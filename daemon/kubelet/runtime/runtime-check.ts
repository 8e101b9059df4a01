import { isRuntimeError } from '../../host/runtime-error.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { HostProblem } from '../node/host-checks.ts';
import type { ContainerRuntime } from './runtime.ts';

/** Says why the runtime at `socket` cannot be used, and the way out. */
export function runtimeProblem(socket: string, error: unknown): HostProblem {
  if (isRuntimeError(error, 'Unimplemented'))
    return {
      found: `${socket} does not serve CRI v1`,
      advice: "take cri out of disabled_plugins in containerd's config.toml, or upgrade the runtime",
    };
  const cause = isRuntimeError(error) ? error.details : errorMessage(error);
  return {
    found: cause.includes(socket) ? cause : `${socket}: ${cause}`,
    advice: "start the runtime, or correct --container-runtime-endpoint; Docker's own socket also needs --docker",
  };
}

/** cri-dockerd answers `Version` from a cache while Docker is down, so pods are listed too. */
export async function checkRuntime(cri: ContainerRuntime): Promise<void> {
  await cri.status();
  await cri.listPodSandboxes();
}
