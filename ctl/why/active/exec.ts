import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { ExecRequest } from '../../../proto/generated/balsa/control/v1/control.ts';
import { requestsAfter } from '../../client/requests.ts';
import type { ControlClient } from '../../client/services.ts';
import { messagePatterns } from '../message-patterns.ts';

const execTimeoutMs = 10_000;
const maxOutputBytes = 8 << 20;

export interface ExecResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a command in a pod's first container. Rejects if it cannot be started, or does not end in time. */
export async function execIn(client: ControlClient, { metadata, spec }: Pod, command: string[]): Promise<ExecResult> {
  const value = {
    namespace: metadata.namespace ?? '',
    pod: metadata.name ?? '',
    container: spec.containers[0]?.name ?? '',
    command,
    stdin: false,
    tty: false,
  };
  const requests = requestsAfter<ExecRequest>({ request: { $case: 'start', value } });
  const output = { stdout: '', stderr: '' };
  for await (const { response } of client.exec(requests, { timeoutMs: execTimeoutMs })) {
    if (response?.$case === 'stdout' || response?.$case === 'stderr')
      output[response.$case] += response.value.toString('latin1');
    if (output.stdout.length + output.stderr.length > maxOutputBytes) break;
    if (response?.$case !== 'exit') continue;
    const { code, message } = response.value;
    if (message === '') return { code, ...output };
    throw new Error(messagePatterns.runtime.noProgram.test(message) ? `its image has no ${command[0]}` : message);
  }
  throw new Error(`${command[0]} did not end`);
}
