// The container runtime that --docker and --container-runtime-endpoint choose.
import type { Config } from './options.ts';

export type RuntimeOptions = Pick<Config, 'docker' | 'containerRuntimeEndpoint'>;

export const usesOwnContainerd = ({ docker, containerRuntimeEndpoint }: RuntimeOptions): boolean =>
  !docker && containerRuntimeEndpoint === '';

export const socketOf = (endpoint: string): string => endpoint.replace(/^unix:(\/\/)?/, '');

/** As in k3s, the endpoint is Docker's own when --docker is given. Beside another cri-dockerd, Docker has its usual socket. */
export const dockerSocketOf = ({ docker, containerRuntimeEndpoint }: RuntimeOptions): string =>
  (docker && socketOf(containerRuntimeEndpoint)) || '/var/run/docker.sock';

/** Returns why the endpoint cannot be Docker's, if --docker makes it that. */
export function dockerEndpointProblem(options: RuntimeOptions): string | undefined {
  const socket = dockerSocketOf(options);
  if (!socket.startsWith('/')) return "with --docker, it is the path of Docker's socket, such as /run/docker.sock";
  if (/\/(containerd|crio|cri-dockerd)\.sock$/.test(socket))
    return `with --docker, it is Docker's own socket, and ${socket} is a CRI runtime's: leave out one of the two options`;
  return undefined;
}
