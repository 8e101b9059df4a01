import { loadConfig } from '../../daemon/config/config.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { judgeOptions } from '../../daemon/settings/option-problems.ts';
import { readOptions, serviceOptionsFile } from '../installation/service-options.ts';
import type { Finding } from './finding.ts';

const check = 'options';

const failure = (found: string): Finding => ({
  check,
  verdict: 'failure',
  found,
  advice: 'balsad does not start with this value',
});

/** Judges the options of the service and of this shell's variables. Returns nothing where there are none. */
export function examineOptions(environment: NodeJS.ProcessEnv = process.env): Finding[] {
  // The service's options, and the files that they name, are closed to other users.
  if (process.getuid?.() !== 0) return [];
  const variables = { ...readOptions(serviceOptionsFile), ...environment };
  if (!Object.keys(variables).some((name) => name.startsWith('BALSA_'))) return [];
  try {
    const { refusals, warnings } = judgeOptions(loadConfig({}, variables));
    const advice = 'correct it there, and restart balsad';
    return [
      ...refusals.map(failure),
      ...warnings.map((found): Finding => ({ check, verdict: 'warning', found, advice })),
    ];
  } catch (error) {
    return [failure(errorMessage(error))];
  }
}
