import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** A runtime that containerd can start containers with, under the name that a RuntimeClass has in `handler`. */
export interface RuntimeHandler {
  readonly name: string;
  /** containerd's name for the shim, or the path of one that is not on the PATH. */
  readonly type: string;
  /** The program that a runc-like shim runs in place of runc. */
  readonly binary?: string;
}

export const runcShim = 'io.containerd.runc.v2';

/** The known runtimes, by their program. One that is installed can be used without configuration. */
const known: readonly { readonly program: string; readonly name: string; readonly type: string }[] = [
  { program: 'crun', name: 'crun', type: runcShim },
  { program: 'youki', name: 'youki', type: runcShim },
  { program: 'nvidia-container-runtime', name: 'nvidia', type: runcShim },
  { program: 'nvidia-container-runtime-experimental', name: 'nvidia-experimental', type: runcShim },
  { program: 'nvidia-container-runtime.cdi', name: 'nvidia-cdi', type: runcShim },
  { program: 'containerd-shim-runsc-v1', name: 'runsc', type: 'io.containerd.runsc.v1' },
  { program: 'containerd-shim-kata-v2', name: 'kata', type: 'io.containerd.kata.v2' },
  { program: 'containerd-shim-spin-v2', name: 'spin', type: 'io.containerd.spin.v2' },
  ...['lunatic', 'slight', 'wasmedge', 'wasmer', 'wasmtime', 'wws'].map((name) => ({
    program: `containerd-shim-${name}-v1`,
    name,
    type: `io.containerd.${name}.v1`,
  })),
];

/**
 * The runtimes besides runc that are in `path` (as the environment's PATH: directories between colons), or where NVIDIA's GPU
 * Operator and KWasm install theirs below `root`. The operator's runtime wins over the host's, since it knows the operator's driver.
 */
export function installedRuntimeHandlers(path: string, root = '/'): readonly RuntimeHandler[] {
  const onPath = path.split(delimiter).filter((directory) => directory !== '');
  const directories = [join(root, 'usr/local/nvidia/toolkit'), ...onPath, join(root, 'opt/kwasm/bin')];
  return known.flatMap(({ program, name, type }) => {
    const directory = directories.find((one) => existsSync(join(one, program)));
    if (directory === undefined) return [];
    const file = join(directory, program);
    return [
      type === runcShim ? { name, type, binary: file } : { name, type: onPath.includes(directory) ? type : file },
    ];
  });
}
