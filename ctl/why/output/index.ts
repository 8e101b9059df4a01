/** Explains a container's errors by its spec and by the objects around it. */
import type { Container, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { Cause } from '../explanation.ts';
import { withoutSecretValues } from '../secret-values.ts';
import { maxLineLength, repeatedLines, searchedLines } from '../settings/log-errors.ts';
import type { Walk } from '../walk.ts';
import { fileRules } from './files.ts';
import { networkRules, unresolved } from './network.ts';
import { forbidden, settingRules } from './settings.ts';

type LogSource = { readonly pod: Pod; readonly spec: Container };

const allRules = [...settingRules, ...fileRules, ...networkRules];
/** Rules for errors that do not go away by themselves, so that one log line is enough. */
export const lastingRules = [forbidden, unresolved];

/** `finding` with the reason and the next step for the last line that a rule explains, or else `finding` itself. */
export function explainOutput(
  finding: Cause,
  { pod, spec: container }: LogSource,
  output: readonly string[] | undefined,
  walk: Walk,
  rules = allRules,
): Cause {
  const lines = withoutSecretValues({ ...finding, evidence: output ?? [] }, pod, walk.facts).evidence ?? [];
  const shown = withoutSecretValues(finding, pod, walk.facts).evidence ?? [];
  for (const line of lines.toReversed())
    for (const rule of rules) {
      const found = rule({ pod, container, line: line.slice(0, maxLineLength) }, walk);
      if (found === undefined) continue;
      const evidence = shown.some((one) => one.includes(line)) ? shown : [...shown, `it logged: ${line}`];
      const { reason, missing, next, command } = found;
      return {
        ...finding,
        summary: `${finding.summary}; ${reason}`,
        missing,
        evidence,
        next,
        command,
        ...(!found.isVague && { isExplained: true }),
        ...(lastingRules.includes(rule) && { fromLog: { line, unexplained: { ...finding, evidence: shown } } }),
      };
    }
  return finding;
}

/** As `explainOutput`, for a running container. Most errors count only while it repeats them, or while requests fail. */
export function explainRunning(finding: Cause, source: LogSource, walk: Walk): Cause {
  const { pod, spec } = source;
  const explained = explainOutput(finding, source, repeatedLines(pod, spec, walk.facts), walk);
  if (explained !== finding) return explained;
  // The other range makes a second walk read again, and see what the first walk's requests have caused.
  const range = { tailLines: searchedLines, sinceSeconds: walk.suspicion === 'down' ? 90 : 120 };
  const recent = walk.facts.logTail(pod, spec.name, false, range);
  return explainOutput(finding, source, recent, walk, walk.suspicion === 'down' ? allRules : lastingRules);
}
