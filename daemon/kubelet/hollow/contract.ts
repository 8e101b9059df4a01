import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type ContainerConfig, type PodSandboxConfig, RuntimeError } from '../runtime.ts';

/** A demand of a real runtime on its kubelet. Returns what is wrong with a request, or false. */
type Rule<Request> = (request: Request) => string | false;

interface ContainerRequest {
  readonly config: ContainerConfig;
  readonly sandbox: PodSandboxConfig;
}

const containerRules: readonly Rule<ContainerRequest>[] = [
  // containerd makes the directory. CRI-O cannot create the container, and cri-dockerd cannot link its log.
  ({ config, sandbox }) => {
    const directory = dirname(join(sandbox.logDirectory, config.logPath));
    return !existsSync(directory) && `the log directory ${directory} does not exist`;
  },
];

function check<Request>(rules: readonly Rule<Request>[], request: Request): void {
  for (const rule of rules) {
    const problem = rule(request);
    if (problem !== false) throw new RuntimeError('InvalidArgument', problem);
  }
}

/** Throws where containerd, CRI-O or cri-dockerd would refuse `CreateContainer`, or make something else of it. */
export const checkContainer = (config: ContainerConfig, sandbox: PodSandboxConfig): void =>
  check(containerRules, { config, sandbox });
