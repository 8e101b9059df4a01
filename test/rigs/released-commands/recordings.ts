// A release's file has only what differs from the release before it. `null` marks a command that is gone.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { parse, stringify } from 'yaml';
import { releases } from '../../stacks/release.ts';
import type { Facts } from './facts.ts';

export interface Recording {
  /** By line of the script. */
  readonly results: Facts;
  readonly flags: Facts;
}

const fileOf = (version: string): URL => new URL(`recordings/${version}.yaml`, import.meta.url);

type Changes = Record<string, string | null>;

const nothing: Recording = { results: {}, flags: {} };

function withChanges(before: Facts, changes: Changes): Facts {
  const facts = { ...before };
  for (const [command, text] of Object.entries(changes)) {
    if (text === null) delete facts[command];
    else facts[command] = text.split(', ').filter((fact) => fact !== '');
  }
  return facts;
}

function changesBetween(before: Facts, after: Facts): Changes {
  const changes: Changes = {};
  for (const command of Object.keys({ ...after, ...before })) {
    const text = after[command]?.join(', ');
    if (text !== before[command]?.join(', ')) changes[command] = text ?? null;
  }
  return changes;
}

function recordingBefore(version: string): Recording {
  const previous = releases[releases.findIndex((release) => release.version === version) - 1];
  return previous === undefined ? nothing : readRecording(previous.version);
}

export function readRecording(version: string): Recording {
  const before = recordingBefore(version);
  const { results, flags } = parse(readFileSync(fileOf(version), 'utf8'));
  return { results: withChanges(before.results, results), flags: withChanges(before.flags, flags) };
}

/** Also rewrites the files of later releases, so that their recordings stay as they are. */
export function writeRecording(version: string, recording: Recording): void {
  const recorded = releases.map((release) => release.version).filter((one) => existsSync(fileOf(one)));
  const recordings = new Map(recorded.map((one) => [one, readRecording(one)])).set(version, recording);

  for (const [one, { results, flags }] of recordings) {
    const before = recordingBefore(one);
    const changes = { results: changesBetween(before.results, results), flags: changesBetween(before.flags, flags) };
    const header = `# What changed in this release. Written by: npm run rig -- released-commands ${one}`;
    writeFileSync(fileOf(one), `${header}\n${stringify(changes, { lineWidth: 140 })}`);
  }
}
