// What the last release's programs take and print. The file has each command's facts as one text.
import { readFileSync, writeFileSync } from 'node:fs';
import { parse, stringify } from 'yaml';
import type { Facts } from './facts.ts';

export interface Recording {
  /** By line of the script. */
  readonly results: Facts;
  readonly flags: Facts;
}

const file = new URL('recording.yaml', import.meta.url);

export const readRecording = (): Recording =>
  parse(readFileSync(file, 'utf8'), (_, value) =>
    typeof value === 'string' ? value.split(', ').filter((fact) => fact !== '') : value,
  );

export function writeRecording(recording: Recording): void {
  const text = stringify(recording, (_, value) => (Array.isArray(value) ? value.join(', ') : value), {
    lineWidth: 140,
  });
  writeFileSync(file, `# Written by: npm run rig -- released-commands\n${text}`);
}
