import { readFileSync, writeFileSync } from 'node:fs';
import type { Answer } from '../../daemon/api/testing-http.ts';
import type { Comparable } from './differences.ts';
import { comparable } from './differences.ts';

/** What the original has answered to a script, for `npm test` to compare with where there is no original: a line for each request. */
const fileOf = (script: string) => new URL(`recorded/${script}.jsonl`, import.meta.url);

export function writeRecording(script: string, answers: readonly (readonly [line: string, Answer])[]): void {
  writeFileSync(
    fileOf(script),
    answers.map(([line, answer]) => `${JSON.stringify([line, comparable(answer)])}\n`).join(''),
  );
}

export function readRecording(script: string): [line: string, Comparable][] {
  return readFileSync(fileOf(script), 'utf8')
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
}
