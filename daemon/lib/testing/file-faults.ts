import { syncBuiltinESMExports } from 'node:module';
import type { Test } from 'tap';

/** Until the test ends, calls `fault` with the path before each call of a function of `fs` or `fs.promises`. It may throw. */
export function beforeFileCall<T extends object>(
  t: Test,
  module: T,
  name: keyof T,
  fault: (path: string) => void,
): void {
  const original = module[name] as (...args: unknown[]) => unknown;
  const install = (implementation: typeof original): void => {
    Object.assign(module, { [name]: implementation });
    syncBuiltinESMExports();
  };
  install((...args) => {
    fault(String(args[0]));
    return original(...args);
  });
  t.teardown(() => install(original));
}

/** A fault for `beforeFileCall`: the error `code`, for paths that contain `part`. */
export const failWith =
  (code: string, part: string) =>
  (path: string): void => {
    if (path.includes(part)) throw Object.assign(new Error(`${code}: ${path}`), { code });
  };
