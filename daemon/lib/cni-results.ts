/** Where runtimes' CNI library keeps the arguments and the result of each sandbox's set-up. The second is cri-dockerd's. */
export const cniResultsDirectories: readonly string[] = ['/var/lib/cni/results', '/var/lib/cni/cache/results'];
