// An agent never evaluates the server's modules. They are in the same bundle, so loading them reads no file.
type ServerModules = typeof import('./server-modules.ts');

let loaded: ServerModules | undefined;

export async function loadServer(): Promise<ServerModules> {
  loaded ??= await import('./server-modules.ts');
  return loaded;
}

type Async<Start> = Start extends (...args: infer Args) => infer Value
  ? (...args: Args) => Promise<Awaited<Value>>
  : never;

/** Returns the start function that `pick` chooses, which loads the server's modules if it is the first to be called. */
export function fromServer<Start extends (...args: never[]) => unknown>(
  pick: (modules: ServerModules) => Start,
): Async<Start> {
  return (async (...args: never[]) => pick(loaded ?? (await loadServer()))(...args)) as Async<Start>;
}
