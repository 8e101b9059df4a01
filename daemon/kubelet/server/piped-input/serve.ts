// Serves `exec` and `attach` with input and without a terminal, on containerd.
//
// containerd 1.6 to 2.4 at least: `ExecIO.Attach` and `ContainerIO.Attach` end a command's input as soon as its stdout or
// its stderr closes. `sh -c 'cat > file'` and `dd of=file` close stdout first, so they get only the start of their input,
// and succeed. Such sessions are therefore not handed to containerd's streaming server. The kubelet speaks to the client
// itself, and reports success only if the command has ended and all of its output has been passed on.
import { stat } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { dirname } from 'node:path';
import { TasksService as Tasks } from '../../../../proto/generated/containerd/tasks.ts';
import type { Status } from '../../../apimachinery/types/meta-v1.ts';
import { errorMessage, ifMissing } from '../../../lib/errors.ts';
import type { KubeletContext } from '../../context.ts';
import { connectUnary } from '../../unary-client.ts';
import { HttpError } from '../http-error.ts';
import { attach } from './attach.ts';
import { type Outputs, successStatus } from './command-client.ts';
import { callTimeoutMs, exec } from './exec.ts';
import { acceptSpdyClient, speaksSpdy } from './spdy-client.ts';
import { acceptWebSocketClient, speaksWebSocket } from './websocket-client.ts';

export interface PipedSession extends Outputs {
  readonly containerId: string;
  /** Undefined for `attach`. */
  readonly command: readonly string[] | undefined;
}

function exitStatus(code: number): Status {
  if (code === 0) return successStatus;
  return {
    metadata: {},
    status: 'Failure',
    message: `command terminated with non-zero exit code: ${code}`,
    reason: 'NonZeroExitCode',
    details: { causes: [{ reason: 'ExitCode', message: String(code) }] },
  };
}

const errorStatus = (message: string): Status => ({
  metadata: {},
  status: 'Failure',
  message: `Internal error occurred: ${message}`,
  reason: 'InternalError',
  code: 500,
});

/**
 * Resolves with true at the end of the session. Resolves with false, and leaves the client to containerd, if the client
 * speaks an obsolete protocol or the container has no FIFOs that this process can see.
 */
export async function servePipedInput(
  { runtime, runtimeSocket }: Pick<KubeletContext, 'runtime' | 'runtimeSocket'>,
  session: PipedSession,
  request: IncomingMessage,
  head: Buffer,
  revoked: AbortSignal,
): Promise<boolean> {
  if (!speaksSpdy(request) && !speaksWebSocket(request)) return false;
  const { containerId, command } = session;
  if (command?.length === 0) throw new HttpError(400, 'you must specify a command');

  using containerd = connectUnary(runtimeSocket, { 'containerd-namespace': 'k8s.io' });
  const { process: task } = await containerd.call(Tasks.get, { containerId, execId: '' }, callTimeoutMs);
  if (task === undefined || !(await stat(task.stdout).catch(ifMissing(undefined)))?.isFIFO()) return false;

  const client = await (speaksSpdy(request) ? acceptSpdyClient : acceptWebSocketClient)(request, head, session);
  if (client === undefined) return true;
  revoked.addEventListener('abort', () => client.finish(revoked.reason.status));
  try {
    revoked.throwIfAborted();
    if (command === undefined) client.finish(await attach({ runtime, containerd, containerId, task }, client));
    else {
      // containerd removes its directory of FIFOs with the container, and so also what a crash leaves there.
      const fifoRoot = dirname(dirname(task.stdout));
      client.finish(exitStatus(await exec(containerd, { containerId, command, fifoRoot }, client)));
    }
  } catch (error) {
    const action = command === undefined ? 'attaching to' : 'executing command in';
    client.finish(errorStatus(`error ${action} container: ${errorMessage(error)}`));
  }
  return true;
}
