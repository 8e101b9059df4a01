import { once } from 'node:events';
import type { Worker } from 'node:worker_threads';
import { Mutex } from '../../lib/mutex.ts';
import { startWorker } from '../../lib/worker-thread.ts';
import { tooLarge, type YamlResult, type YamlTask, yamlTasks } from './yaml-tasks.ts';

/** A megabyte of YAML can take seconds to read, and hundreds of times its size in memory. Longer texts than this are left to a thread. */
const longestInPlace = 8 * 1024;
const resourceLimits = { maxOldGenerationSizeMb: 512 };
const timeoutMs = 20_000;
const idleMs = 10_000;

let worker: Worker | undefined;
let idle: NodeJS.Timeout | undefined;
const conversions = new Mutex();

/** Runs a task without blocking other requests. Long texts take turns; one that needs too much time or memory is refused. */
export function convertYaml<Task extends YamlTask>(
  task: Task,
  text: string,
): YamlResult<Task> | Promise<YamlResult<Task>> {
  if (text.length <= longestInPlace) return yamlTasks[task](text) as YamlResult<Task>;
  return conversions.run(() => inThread(task, text));
}

async function inThread<Task extends YamlTask>(task: Task, text: string): Promise<YamlResult<Task>> {
  clearTimeout(idle);
  worker ??= startWorker('yaml-worker', import.meta.url, { resourceLimits }).on('error', function (this: Worker) {
    if (worker === this) stop();
  });
  worker.postMessage([task, text]);
  try {
    const [converted] = await once(worker, 'message', { signal: AbortSignal.timeout(timeoutMs) });
    worker.unref();
    idle = setTimeout(stop, idleMs).unref();
    return converted;
  } catch (error) {
    stop();
    const { code } = error as NodeJS.ErrnoException;
    if (code !== 'ABORT_ERR' && code !== 'ERR_WORKER_OUT_OF_MEMORY') throw error;
    return tooLarge;
  }
}

function stop(): void {
  void worker?.terminate();
  worker = undefined;
}
