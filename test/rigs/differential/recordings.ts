import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

const committed = join(import.meta.dirname, 'recorded');
const directory = process.env['BALSA_TEST_RECORDINGS'] ?? committed;
export const renewsRecordings = directory === committed;

/** Makes the programs that this one starts read and write a copy of the recordings. */
export function recordInCopy(copy: string): void {
  cpSync(committed, copy, { recursive: true });
  process.env['BALSA_TEST_RECORDINGS'] = resolve(copy);
}

/** What the original has answered to a script or a survey, for `npm test` to compare with where there is no original: a line for each question. */
const fileOf = (name: string) => join(directory, `${name}.jsonl`);

export const hasRecording = (name: string): boolean => existsSync(fileOf(name));

export function writeRecording(name: string, answers: readonly (readonly [question: string, unknown])[]): void {
  writeFileSync(fileOf(name), answers.map((entry) => `${JSON.stringify(entry)}\n`).join(''));
}

export function readRecording<Answer>(name: string): [question: string, Answer][] {
  return readFileSync(fileOf(name), 'utf8')
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
}
