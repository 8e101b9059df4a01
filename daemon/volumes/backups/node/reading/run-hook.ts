import type { Container } from '../../../../../proto/generated/cri/runtime/v1/api.ts';
import { formatDuration } from '../../../../apimachinery/duration.ts';
import type { Pod } from '../../../../apimachinery/types/core-v1.ts';
import { isRuntimeError } from '../../../../host/runtime-error.ts';
import { errorMessage } from '../../../../lib/errors.ts';
import type { JobHost } from '../../../operations/node/job.ts';
import type { Hook } from './hook-annotations.ts';

export interface PodHook {
  readonly pod: { readonly name: string; readonly namespace: string; readonly uid: string };
  readonly hook: Hook;
}

const maxQuotedLength = 200;

/** Returns why the hook has failed, if it has. `running` are the pod's containers. */
export async function runHook(
  { kubelet }: JobHost,
  hook: Hook,
  running: readonly Container[],
  signal?: AbortSignal,
): Promise<string | undefined> {
  if (hook.problem !== undefined) return hook.problem;
  const container = running.find(({ metadata }) => metadata?.name === hook.container);
  if (container === undefined) return `the container ${hook.container} is not running`;
  try {
    const seconds = Math.ceil(hook.timeoutMs / 1000);
    const { exitCode, stderr } = await kubelet.runtime.execSync(container.id, hook.command, seconds, signal);
    const output = stderr.toString().trim().slice(-maxQuotedLength);
    return exitCode === 0 ? undefined : `exit status ${exitCode}${output && `: ${JSON.stringify(output)}`}`;
  } catch (error) {
    signal?.throwIfAborted();
    if (isRuntimeError(error, 'DeadlineExceeded')) return `timed out after ${formatDuration(hook.timeoutMs)}`;
    const isLine = hook.command.length === 1 && hook.command[0]?.includes(' ');
    return `${errorMessage(error)}${isLine ? ' (a command with arguments must be a JSON list)' : ''}`;
  }
}

/** Records an event about the pod. Returns the sentence for the outcome. */
export function reportHook({ kubelet }: JobHost, { pod, hook }: PodHook, reason: string, text: string): string {
  const message = `the ${hook.phase} hook of the pod ${pod.name} ${text}`;
  kubelet.events.pod({ metadata: pod, spec: { containers: [] } } satisfies Pod, 'Warning', reason, message);
  return message;
}

export const reportFailure = (host: JobHost, podHook: PodHook, failure: string): string =>
  reportHook(host, podHook, 'FailedBackupHook', `failed: ${failure}`);
