// Names containerd's own files as the cause when no pod can start because some of them are lost or damaged.
import { LastingFailure } from '../lib/components/health-checks.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { damagedRootRemedy } from './containerd-start-error.ts';
import { messagePatterns } from './message-patterns.ts';
import { overrideRuntime } from './override-runtime.ts';
import type { ContainerRuntime } from './runtime.ts';

/** Undefined unless the error shows damage. `root` is containerd's root directory. */
export function describeDamage(error: unknown, root: string): string | undefined {
  const sign = messagePatterns.runtime.damagedFiles.exec(errorMessage(error))?.[0];
  return sign && `containerd's files seem damaged (${sign}). ${damagedRootRemedy(root)}`;
}

/** Makes the logger's component unhealthy while sandboxes or containers keep failing in that way. */
export function reportingDamage(runtime: ContainerRuntime, root: string, logger: Logger): ContainerRuntime {
  const reporting = <Args extends unknown[], Result>(call: (...args: Args) => Promise<Result>) => {
    const failure = new LastingFailure(logger, 1000);
    return async (...args: Args): Promise<Result> => {
      try {
        const result = await call(...args);
        failure.clear();
        return result;
      } catch (error) {
        const damage = describeDamage(error, root);
        if (damage !== undefined) failure.failed(damage);
        throw error;
      }
    };
  };
  return overrideRuntime(runtime, {
    runPodSandbox: reporting(runtime.runPodSandbox.bind(runtime)),
    createContainer: reporting(runtime.createContainer.bind(runtime)),
  });
}
