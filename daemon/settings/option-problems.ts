// Applies the checks of options to a node's own options, as far as its data directory tells what the node is.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { OptionCheck } from '../config/checks/check.ts';
import { isRefused, optionProblems } from '../config/checks/problems.ts';
import type { Config } from '../config/options.ts';
import { readMembership, withMembership } from '../data-directory/membership-file.ts';
import { hasMarker } from '../data-directory/store-choice.ts';

export interface JudgedOptions {
  /** With the role and the ranges that the node has joined with. */
  readonly config: Config;
  /** The problems that stop balsad from starting. */
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
}

export function judgeOptions(given: Config, checks?: readonly OptionCheck[]): JudgedOptions {
  const membership = readMembership(given.dataDir);
  const config = withMembership(given, membership);
  const hasCluster = membership !== undefined || existsSync(join(config.dataDir, 'store')) || hasMarker(config.dataDir);
  const createsCluster = !hasCluster && config.join === '' && config.storeEndpoints.length === 0;
  const problems = optionProblems(config, checks).filter(({ check }) => createsCluster || check.severity !== 'advise');
  const messages = (refused: boolean): string[] =>
    problems.filter((problem) => isRefused(problem, createsCluster) === refused).map(({ message }) => message);
  return { config, refusals: messages(true), warnings: messages(false) };
}
