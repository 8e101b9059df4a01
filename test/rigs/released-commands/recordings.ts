import { readFileSync, writeFileSync } from 'node:fs';
import { parse, stringify } from 'yaml';
import type { Facts } from './facts.ts';

export interface Recording {
  /** By line of the script. */
  readonly results: Facts;
  readonly flags: Facts;
}

const fileOf = (version: string): URL => new URL(`recordings/${version}.yaml`, import.meta.url);

const mapValues = <From, To>(record: Record<string, From>, map: (value: From) => To): Record<string, To> =>
  Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value)]));

export function readRecording(version: string): Recording {
  const { results, flags } = parse(readFileSync(fileOf(version), 'utf8'));
  const split = (text: string): string[] => text.split(', ').filter((fact) => fact !== '');
  return { results: mapValues(results, split), flags: mapValues(flags, split) };
}

export function writeRecording(version: string, { results, flags }: Recording): void {
  const join = (facts: string[]): string => facts.join(', ');
  const text = stringify({ results: mapValues(results, join), flags: mapValues(flags, join) }, { lineWidth: 140 });
  writeFileSync(fileOf(version), `# Written by: npm run rig -- released-commands ${version}\n${text}`);
}
