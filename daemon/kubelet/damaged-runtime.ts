// Names containerd's own files as the cause when no pod can start because some of them are lost or damaged.

import { inspect } from 'node:util';
import { addHealthCheck } from '../lib/components/health-checks.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { damagedRootRemedy } from './containerd-start-error.ts';
import { messagePatterns } from './message-patterns.ts';
import { overrideRuntime } from './override-runtime.ts';
import type { ContainerRuntime } from './runtime.ts';

/** How long damage stays reported. That is longer than a pod's back-off, so that the report ends only when no pod fails any more. */
const reportedForMs = 6 * 60_000;

/**
 * Whether the signs of damage in an error may come from the pod's spec. containerd quotes the spec in its errors, and a
 * pod's author must not be able to fake damage that way.
 */
const mayQuotePod = (error: unknown, request: unknown): boolean =>
  messagePatterns.runtime.badPodSpec.test(errorMessage(error)) ||
  messagePatterns.runtime.damagedFiles.test(
    inspect(request, { depth: null, maxArrayLength: null, maxStringLength: null }),
  );

/** Undefined unless the error shows damage. `root` is containerd's root directory. */
export function describeDamage(error: unknown, root: string): string | undefined {
  const sign = messagePatterns.runtime.damagedFiles.exec(errorMessage(error))?.[0];
  return sign && `containerd's files seem damaged (${sign}). ${damagedRootRemedy(root)}`;
}

/**
 * Wraps the runtime, and makes the logger's component unhealthy while the creation of sandboxes or containers keeps
 * failing with errors that show damaged files.
 */
export function reportingDamage(runtime: ContainerRuntime, root: string, logger: Logger): ContainerRuntime {
  const reporting = <Args extends unknown[], Result>(call: (...args: Args) => Promise<Result>) => {
    let last: { readonly damage: string; readonly at: number; readonly isRepeated: boolean } | undefined;
    addHealthCheck(logger, {
      problem: () => (last?.isRepeated && performance.now() - last.at < reportedForMs ? last.damage : undefined),
    });
    return async (...args: Args): Promise<Result> => {
      try {
        const result = await call(...args);
        last = undefined;
        return result;
      } catch (error) {
        const damage = describeDamage(error, root);
        if (damage !== undefined && !mayQuotePod(error, args))
          last = { damage, at: performance.now(), isRepeated: last !== undefined };
        throw error;
      }
    };
  };
  return overrideRuntime(runtime, {
    runPodSandbox: reporting(runtime.runPodSandbox.bind(runtime)),
    createContainer: reporting(runtime.createContainer.bind(runtime)),
  });
}
