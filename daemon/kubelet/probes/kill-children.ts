// Kills the processes that an exec probe leaves behind at its timeout.
import { TasksService as Tasks } from '../../../proto/generated/containerd/tasks.ts';
import type { CgroupHost } from '../../host/cgroup-names.ts';
import { endsWithin } from '../../lib/bounded-wait.ts';
import type { Logger } from '../../lib/logger.ts';
import { signalProcess, statOf } from '../../lib/processes.ts';
import { ifNotFound } from '../images/containerd-client.ts';
import { openExecIds } from '../runtime/containerd/quirks.ts';
import { processesOf } from '../runtime/containerd/shims/container-processes.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { connectUnary } from '../unary-client.ts';

const checkIntervalMs = 500;
const callTimeoutMs = 5000;
const killedExitCode = 137;

interface Options {
  /** The socket of Balsa's own containerd. */
  readonly socket: string;
  readonly cgroups: CgroupHost;
  readonly logger: Logger;
}

/** Returns the pids of a container's execs that SIGKILL has ended since that time, and whose output is still open. */
async function killedExecs(socket: string, containerId: string, sinceMs: number): Promise<number[]> {
  using containerd = connectUnary(socket, { 'containerd-namespace': 'k8s.io' });
  const pids: number[] = [];
  for (const execId of await openExecIds(socket, containerId)) {
    const response = await containerd.call(Tasks.get, { containerId, execId }, callTimeoutMs).catch(ifNotFound);
    const { pid = 0, exitStatus, exitedAt } = response?.process ?? {};
    if (pid === 0 || exitStatus !== killedExitCode || exitedAt === undefined) continue;
    if (Number(exitedAt.seconds) * 1000 + exitedAt.nanos / 1e6 >= sinceMs) pids.push(pid);
  }
  return pids;
}

/**
 * At the timeout of an exec probe, containerd kills only the command itself. If that is a shell, the program that hangs
 * runs on, and every period adds another. containerd also does not answer while such a child holds the output open.
 *
 * So while an answer is overdue, the children are killed too. Every exec leads a session of its own, which its children
 * keep. CRI does not say which exec is the probe's, so it is known by its end: by SIGKILL, and after the timeout. That
 * spares what a hook or a user's `kubectl exec` has left running, and a daemon that has started its own session.
 */
export function killingProbeChildren(
  runtime: ContainerRuntime,
  { socket, cgroups, logger }: Options,
): ContainerRuntime {
  async function killChildren(containerId: string, timedOutAtMs: number): Promise<void> {
    const sessions = await killedExecs(socket, containerId, timedOutAtMs);
    if (sessions.length === 0) return;

    for (const container of await runtime.listContainers({ id: containerId }))
      for (const pid of processesOf(container, cgroups))
        if (sessions.includes(statOf(pid)?.session ?? 0)) signalProcess(pid, 'SIGKILL');
  }

  return {
    ...runtime,
    async execSync(containerId, command, timeoutSeconds, signal) {
      const timedOutAtMs = Date.now() + timeoutSeconds * 1000;
      const answer = runtime.execSync(containerId, command, timeoutSeconds, signal);
      // A hook has no timeout.
      if (timeoutSeconds === 0) return answer;

      while (!(await endsWithin(checkIntervalMs, answer))) {
        if (Date.now() < timedOutAtMs) continue;
        await killChildren(containerId, timedOutAtMs).catch((err: unknown) =>
          logger.warn({ err, containerId }, 'cannot kill the children of a probe that has timed out'),
        );
      }
      return answer;
    },
  };
}
