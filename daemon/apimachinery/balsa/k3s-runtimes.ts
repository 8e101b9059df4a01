/** The RuntimeClasses that every k3s cluster has. Each has the handler of its name, and nothing else. */
export const k3sRuntimeClasses: ReadonlySet<string> = new Set([
  'crun',
  'lunatic',
  'nvidia',
  'nvidia-experimental',
  'slight',
  'spin',
  'wasmedge',
  'wasmer',
  'wasmtime',
  'wws',
]);
