// Upstream's states, a line for each checkpoint: a JSON merge patch on the scenario's previous state.

import { applyMergePatch } from '../../../../daemon/api/patch/merge-patch.ts';
import { equalJson, isObject } from '../../../../daemon/apimachinery/json-value.ts';
import { hasRecording, readRecording, writeRecording } from '../recordings.ts';
import type { Checkpoint } from './cluster.ts';
import type { NamedScenario } from './scenario.ts';
import type { State } from './state.ts';

const linesOf = (file: string) => (hasRecording(file) ? readRecording<[label: string, patch: unknown]>(file) : []);

function mergePatch(from: unknown, to: unknown): unknown {
  if (!isObject(from) || !isObject(to)) return to ?? null;
  const changed = Object.keys({ ...from, ...to }).filter((key) => !equalJson(from[key], to[key]));
  return Object.fromEntries(changed.sort().map((key) => [key, mergePatch(from[key], to[key])]));
}

export function readCheckpoints({ file, name }: NamedScenario): Checkpoint[] {
  let state: State = {};
  return linesOf(file)
    .filter(([scenario]) => scenario === name)
    .map(([, [label, patch]]) => {
      state = applyMergePatch(structuredClone(state), patch) as State;
      return [label, state];
    });
}

/** Replaces the recording of `scenario`, and drops those of its file that are not among `all`. */
export function writeCheckpoints(
  scenario: NamedScenario,
  checkpoints: readonly Checkpoint[],
  all: readonly NamedScenario[],
): void {
  const { file, name } = scenario;
  const lines = [
    ...linesOf(file).filter(([other]) => other !== name),
    ...checkpoints.map(
      ([label, state], index) => [name, [label, mergePatch(checkpoints[index - 1]?.[1] ?? {}, state)]] as const,
    ),
  ];
  writeRecording(
    file,
    all.filter((one) => one.file === file).flatMap((one) => lines.filter(([other]) => other === one.name)),
  );
}
