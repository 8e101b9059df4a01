/** A program's log as evidence. No rule knows its wording: its names, paths and values are held against the spec. */

import { statusesOf } from '../../../daemon/apimachinery/pod-containers.ts';
import type { Container, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { Facts } from '../facts.ts';
import { hideSecretValues } from '../secret-values.ts';
import type { Walk } from '../walk.ts';

/** Enough to reach the error above a stack trace. */
export const searchedLines = 40;
/** Bounds the time that patterns take. */
export const maxLineLength = 1_000;
const lastWords = 3;
const complaint =
  /\berr|error|fail|fatal|emerg|panic|exception|denied|refused|forbidden|unauthori|cannot|can't|could not|couldn't|unable|invalid|unknown|missing|required|\bmust\b|\bbad\b|\bno\b|\bnot\b|unset|unbound|timed? ?out|waiting|retry|ENOTFOUND|ENOENT|EACCES|WRONGPASS/i;
export const connectionFailure = /connection refused|ECONNREFUSED|timed out|ETIMEDOUT|i\/o timeout/i;

/** Long warnings are usually tuning advice, which a program prints at every start. */
const isAdvice = (line: string): boolean => line.length > 200 && /\bwarn(ing)?\b/i.test(line);

export const isComplaint = (line: string): boolean => complaint.test(line) && !isAdvice(line);

/** The recent lines of a container that complain of something, the last first, without the values of Secrets. */
export function complaintsOf(pod: Pod, { name }: Container, { facts, start, suspicion }: Walk): string[] {
  const { state, lastState, ready } = statusesOf(pod).find((one) => one.name === name) ?? {};
  // A namespace has too many logs to read those of the containers that work.
  if ((ready && !suspicion && start.kind === 'Namespace') || state?.terminated?.reason === 'Completed') return [];
  const logOf = (previous: boolean, sinceSeconds?: number): readonly string[] =>
    facts.quietly(() => facts.logTail(pod, name, previous, { tailLines: searchedLines, sinceSeconds })) ?? [];
  const ended = state?.terminated ? logOf(false) : lastState?.terminated && !ready ? logOf(true) : [];
  // Under suspicion the log is read again, so that it has what the requests of the first walk have caused.
  const running = state?.running ? logOf(false, suspicion ? 300 : 120) : [];
  // The last lines before a failed exit count, even if they do not look like errors.
  const { exitCode = 0 } = state?.terminated ?? lastState?.terminated ?? {};
  const hasGivenUp = exitCode > 0 && exitCode < 128;
  const complaints = [
    ...ended.filter(
      (line, index) => isComplaint(line) || (hasGivenUp && index >= ended.length - lastWords && !isAdvice(line)),
    ),
    ...running.filter(isComplaint),
  ].map((line) => line.trim());
  const hidden = hideSecretValues([...new Set(complaints.toReversed())], pod, facts);
  return hidden.map((line) => line.slice(0, maxLineLength));
}

/** Equal for lines that differ only in their times, counters and IDs. */
export const shapeOf = (line: string): string =>
  line
    .trim()
    .slice(0, maxLineLength)
    .replace(/\w+/g, (word) => (/\d/.test(word) ? '0' : word));

/** The lines that a running container keeps logging: it has logged each three times or more, and the next is not overdue. */
export function repeatedLines(pod: Pod, { name }: Container, facts: Facts): string[] {
  const range = { tailLines: 200, sinceSeconds: 600, timestamps: true };
  const entries = (facts.quietly(() => facts.logTail(pod, name, false, range)) ?? []).map((line) => ({
    time: Date.parse(line.split(' ', 1)[0]!),
    text: line.slice(line.indexOf(' ') + 1),
  }));
  return [...Map.groupBy(entries, ({ text }) => shapeOf(text)).values()].flatMap((same) => {
    const pausesMs = same.slice(1).map(({ time }, index) => time - same[index]!.time);
    const { time, text } = same.at(-1)!;
    return same.length >= 3 && facts.now - time < 2 * Math.max(...pausesMs) + 10_000 ? text : [];
  });
}

const isWordCharacter = (character = ' '): boolean => /[\w-]/.test(character);

/** Whether `text` has `word`, and not merely as a part of a longer one. */
export function quotes(text: string, word: string): boolean {
  for (let at = word ? text.indexOf(word) : -1; at !== -1; at = text.indexOf(word, at + 1))
    if (!isWordCharacter(text[at - 1]) && !isWordCharacter(text[at + word.length])) return true;
  return false;
}
