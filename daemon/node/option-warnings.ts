// Options that cannot work: refused before the node starts, or logged and shown in its status while it runs.

import { listenProblem, optionProblems } from '../config/checks/problems.ts';
import { ineffectiveOptions } from '../config/ineffective-options.ts';
import type { Config } from '../config/options.ts';
import { ConfigError } from '../config/parse.ts';
import type { Logger } from '../lib/logger.ts';
import { judgeOptions } from '../settings/option-problems.ts';

const logged = new Set<string>();

function logOnce(logger: Logger, warnings: readonly string[]): void {
  for (const warning of warnings.filter((each) => !logged.has(each))) {
    logged.add(warning);
    logger.warn(warning);
  }
}

/** Before a join, and before anything that could wait. Throws ConfigError. */
export async function checkOptionsAtStart(given: Config, logger: Logger): Promise<void> {
  const { config, refusals, warnings } = judgeOptions(given);
  const refusal = refusals.join('\n') || (await listenProblem(config));
  if (refusal !== undefined) throw new ConfigError(refusal);
  logOnce(logger, warnings);
}

/**
 * Checks the options with the cluster's settings applied. Only the checks that fail are repeated: a missing file or
 * address may appear later.
 */
export function watchOptions(config: Config, logger: Logger): { warning(): string | undefined } {
  const ineffective = ineffectiveOptions(config);
  let problems = optionProblems(config);
  const warnings = (): string[] => [...problems.map(({ message }) => message), ...ineffective];
  logOnce(logger, warnings());
  return {
    warning() {
      problems = optionProblems(
        config,
        problems.map(({ check }) => check),
      );
      return warnings().join('; ') || undefined;
    },
  };
}
