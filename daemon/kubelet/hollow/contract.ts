import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { RuntimeError } from '../../host/runtime-error.ts';
import type { ContainerConfig, PodSandboxConfig } from '../runtime/runtime.ts';

/** A demand of a real runtime on its kubelet. Returns what is wrong with a request, or false. */
type Rule<Request> = (request: Request) => string | false;

interface ContainerRequest {
  readonly config: ContainerConfig;
  readonly sandbox: PodSandboxConfig;
}

const securityOf = ({ linux }: ContainerConfig) => linux?.securityContext;

const containerRules: readonly Rule<ContainerRequest>[] = [
  // containerd makes the directory. CRI-O cannot create the container, and cri-dockerd cannot link its log.
  ({ config, sandbox }) => {
    const directory = dirname(join(sandbox.logDirectory, config.logPath));
    return !existsSync(directory) && `the log directory ${directory} does not exist`;
  },
  // containerd and CRI-O go by the sandbox's configuration in this request.
  ({ config, sandbox }) =>
    securityOf(config)?.privileged === true &&
    sandbox.linux?.securityContext?.privileged !== true &&
    'no privileged container allowed in sandbox',
  // CRI-O verifies signatures by the name, where it has a policy. Its packages install one.
  ({ config }) =>
    [config.image, ...config.mounts.map(({ image }) => image)].some((image) => image?.userSpecifiedImage === '') &&
    'user specified image not specified, cannot verify image signature',
  // cri-dockerd reads only the deprecated field, and would run the container under Docker's default profile.
  ({ config }) =>
    securityOf(config)?.apparmor !== undefined &&
    securityOf(config)?.apparmorProfile === '' &&
    'the AppArmor profile is not in apparmor_profile',
  // containerd and cri-dockerd refuse this.
  ({ config }) => {
    const { runAsGroup, runAsUser, runAsUsername } = securityOf(config) ?? {};
    return (
      runAsGroup !== undefined && runAsUser === undefined && !runAsUsername && 'runAsGroup is specified without a user'
    );
  },
  // containerd and CRI-O make a directory in its place. Docker before 23 refuses the mount.
  ({ config }) => {
    const missing = config.mounts.find(({ hostPath, image }) => image === undefined && !existsSync(hostPath));
    return missing !== undefined && `bind source path does not exist: ${missing.hostPath}`;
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
