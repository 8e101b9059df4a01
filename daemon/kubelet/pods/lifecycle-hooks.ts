import { setTimeout as sleep } from 'node:timers/promises';
import type { Container, HTTPGetAction, LifecycleHandler } from '../../apimachinery/types/core-v1.ts';
import { messagePatterns } from '../message-patterns.ts';
import { httpGet, outputOf } from '../probes/handlers.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { maxTimerMs } from './grace-period.ts';

/** Hooks have no timeout of their own; this bounds an HTTP request that never gets an answer. */
const httpTimeoutMs = 30_000;

/** Records a Warning event about the container. */
type Warn = (reason: string, message: string) => void;

const isPlainAnswer = ({ cause }: Error): boolean => messagePatterns.plainHttpAnswer.test(String(cause));

/** Any answer is a success, whatever its status. As upstream, a server without TLS is asked again without it. */
async function httpHook(action: HTTPGetAction, container: Container, podIp: string, warn: Warn): Promise<void> {
  const get = (what: HTTPGetAction) => httpGet(what, container, podIp, httpTimeoutMs, 'kube-lifecycle/1.38');
  await get(action).catch(async (error: Error) => {
    if (action.scheme !== 'HTTPS' || !isPlainAnswer(error)) throw error;
    const httpHeaders = (action.httpHeaders ?? []).filter(({ name }) => name.toLowerCase() !== 'authorization');
    await get({ ...action, scheme: 'HTTP', httpHeaders });
    warn('LifecycleHTTPFallback', `the hook of container ${container.name} asks for HTTPS, but its server speaks HTTP`);
  });
}

interface HookOptions {
  runtime: ContainerRuntime;
  container: Container;
  containerId: string;
  podIp: string;
  handler: LifecycleHandler;
  warn: Warn;
  signal?: AbortSignal;
}

/** Runs a postStart or preStop hook, and waits until it ends or `signal` aborts. Rejects with why the hook failed. */
export async function runHook(options: HookOptions): Promise<void> {
  const { signal } = options;
  if (signal?.aborted) return;
  await new Promise<void>((resolve, reject) => {
    const abandon = (): void => resolve();
    signal?.addEventListener('abort', abandon);
    runHandler(options)
      .finally(() => signal?.removeEventListener('abort', abandon))
      .then(resolve, reject);
  });
}

async function runHandler(options: HookOptions): Promise<void> {
  const { runtime, container, containerId, podIp, handler, signal } = options;
  if (handler.exec !== undefined) {
    const command = handler.exec.command ?? [];
    const { exitCode, stdout, stderr } = await runtime.execSync(containerId, command, 0);
    if (exitCode === 0) return;
    throw new Error(`command '${command.join(' ')}' exited with ${exitCode}: ${outputOf({ stdout, stderr })}`);
  }
  if (handler.httpGet !== undefined) return httpHook(handler.httpGet, container, podIp, options.warn);
  if (handler.sleep !== undefined)
    return sleep(Math.min(handler.sleep.seconds * 1000, maxTimerMs), undefined, { signal });
  throw new Error('invalid handler');
}
