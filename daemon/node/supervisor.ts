import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Logger } from '../lib/logger.ts';

interface Component {
  stop(): Promise<void>;
}

export interface Supervised<C extends Component> extends Component {
  /** Undefined while it restarts. */
  readonly current: C | undefined;
}

export interface Uncaught {
  readonly err: unknown;
  readonly origin: 'uncaught exception' | 'unhandled rejection' | 'restart';
}

const backoffMs = { first: 100, most: 30_000 };
/** A component that has run this long starts over with the shortest backoff. */
const stableMs = 60_000;

/** What to do about an uncaught error, by the start of the path below `daemon/` of the code that it came from. */
const handlers = new Map<string, (uncaught: Uncaught) => void>();

/** Has `handle` called for uncaught errors from the sources below `paths`, such as `kubelet/`. Returns the undo. */
export function onUncaught(paths: readonly string[], handle: (uncaught: Uncaught) => void): () => void {
  for (const path of paths) handlers.set(path, handle);
  return () => {
    for (const path of paths) if (handlers.get(path) === handle) handlers.delete(path);
  };
}

/** Starts a component, and restarts it with backoff whenever code below `paths` throws and nothing catches that. */
export async function supervise<C extends Component>(
  paths: readonly string[],
  logger: Logger,
  start: () => Promise<C>,
): Promise<Supervised<C>> {
  let current: C | undefined = await start();
  let startedAt = performance.now();
  let failures = 0;
  let stopped = false;
  let timer: NodeJS.Timeout | undefined;
  let restarting: Promise<void> | undefined;

  const restart = async (): Promise<void> => {
    const failed = current;
    current = undefined;
    await failed?.stop().catch((err: unknown) => logger.error({ err }, 'the component did not stop cleanly'));
    if (stopped) return;
    current = await start();
    startedAt = performance.now();
    logger.info('the component runs again');
  };
  const schedule = (uncaught: Uncaught): void => {
    if (stopped || timer !== undefined) return void logger.error(uncaught, 'uncaught error');
    if (current !== undefined && performance.now() - startedAt > stableMs) failures = 0;
    const delayMs = Math.min(backoffMs.first * 2 ** failures++, backoffMs.most);
    logger.error({ ...uncaught, delayMs }, 'the component has failed and will be restarted');
    timer = setTimeout(() => {
      restarting = restart()
        .finally(() => {
          timer = undefined;
        })
        .catch((err: unknown) => schedule({ err, origin: 'restart' }));
    }, delayMs);
  };
  const forget = onUncaught(paths, schedule);
  return {
    get current() {
      return current;
    },
    async stop() {
      stopped = true;
      forget();
      clearTimeout(timer);
      await restarting;
      await current?.stop();
    },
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
 * Keeps the process alive through errors that nothing caught. The stack says whose error it is: following every callback with
 * AsyncLocalStorage instead would cost every request.
 */
export function catchUncaught(logger: Logger): void {
  const dispatch = (uncaught: Uncaught): void => {
    let sources: string[] = [];
    try {
      sources = sourcesOf(uncaught.err);
    } catch (cause) {
      logger.warn({ err: cause }, 'cannot tell which component has failed');
    }
    // The outermost frame is the callback's owner; those within may be shared code, or another component's helper.
    for (const source of sources.reverse()) {
      const [path] = [...handlers.keys()].filter((one) => source.startsWith(one)).sort((a, b) => b.length - a.length);
      if (path !== undefined) return void handlers.get(path)?.(uncaught);
    }
    logger.error(uncaught, 'uncaught error');
  };
  process.on('uncaughtException', (err) => dispatch({ err, origin: 'uncaught exception' }));
  process.on('unhandledRejection', (err) => dispatch({ err, origin: 'unhandled rejection' }));
}
