import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Logger } from './logger.ts';

export interface Uncaught {
  readonly err: unknown;
  readonly origin: 'uncaught exception' | 'unhandled rejection';
}

/** Returns false for an error that is not this handler's to deal with. */
type Handler = (uncaught: Uncaught) => boolean;

/** By the start of the path below `daemon/` of the code that an error came from. */
const handlers = new Map<string, Handler>();

/** Has `handle` called for uncaught errors from the sources below `paths`, such as `kubelet/`. Returns the undo. */
export function onUncaught(paths: readonly string[], handle: Handler): () => void {
  for (const path of paths) handlers.set(path, handle);
  return () => {
    for (const path of paths) if (handlers.get(path) === handle) handlers.delete(path);
  };
}

/** By bundle: the first line of each source in it, which esbuild marks with a comment. Read at the first failure. */
const bundleIndexes = new Map<string, readonly { line: number; path: string }[]>();

function sourceInBundle(bundle: string, line: number): string | undefined {
  let index = bundleIndexes.get(bundle);
  if (index === undefined) {
    index = readFileSync(bundle, 'utf8')
      .split('\n')
      .flatMap((text, at) => (/^\/\/ \S+\.[cm]?[jt]s$/.test(text) ? [{ line: at + 1, path: text.slice(3) }] : []));
    bundleIndexes.set(bundle, index);
  }
  return index.findLast((source) => source.line <= line)?.path;
}

/** Returns the files below `daemon/` that an error's stack passes through, innermost first. */
export function sourcesOf(error: unknown, bundleUrl: string = import.meta.url): string[] {
  const stack = error instanceof Error ? (error.stack ?? '') : '';
  return [...stack.matchAll(/^ {4}at (?:.* \()?(?:async )?(.+):(\d+):\d+\)?$/gm)].flatMap(([, file = '', line]) => {
    const inBundle = file === bundleUrl && !file.endsWith('.ts');
    const path = inBundle ? sourceInBundle(fileURLToPath(file), Number(line)) : file;
    return /(?:^|.*\/)daemon\/(.+\.ts)$/.exec(path ?? '')?.[1] ?? [];
  });
}

/**
 * Hands an error to the owner of the code that it came from, or logs it. The stack says whose it is: following every callback with
 * AsyncLocalStorage instead would cost every request.
 */
export function dispatchUncaught(uncaught: Uncaught, logger: Logger): void {
  let sources: string[] = [];
  try {
    sources = sourcesOf(uncaught.err);
  } catch (cause) {
    logger.warn({ err: cause }, 'cannot tell which component has failed');
  }
  // The outermost frame is the callback's owner; those within may be shared code, or another component's helper.
  for (const source of sources.reverse()) {
    const [path] = [...handlers.keys()].filter((one) => source.startsWith(one)).sort((a, b) => b.length - a.length);
    if (path !== undefined && handlers.get(path)?.(uncaught) === true) return;
  }
  logger.error(uncaught, 'uncaught error');
}

/** Keeps the process alive through errors that nothing caught. */
export function catchUncaught(logger: Logger): void {
  process.on('uncaughtException', (err) => dispatchUncaught({ err, origin: 'uncaught exception' }, logger));
  process.on('unhandledRejection', (err) => dispatchUncaught({ err, origin: 'unhandled rejection' }, logger));
}
