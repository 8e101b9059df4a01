import type { ContainerRuntime } from './runtime.ts';

/** Returns `runtime` with some methods replaced. A spread would lose the methods of a class, such as the hollow runtime's. */
export const overrideRuntime = (runtime: ContainerRuntime, methods: Partial<ContainerRuntime>): ContainerRuntime =>
  new Proxy(runtime, { get: (_, name: keyof ContainerRuntime) => methods[name] ?? runtime[name]?.bind(runtime) });
