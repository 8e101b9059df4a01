import { hasCgroup2 } from '../../../../daemon/kubelet/runtime/containerd/config.ts';
import { versionOf } from '../../../bench/common/processes.ts';
import { otherRuntime } from '../../../harness/other-runtime.ts';
import { valueDifferences } from '../differences.ts';
import { hasRecording, readRecording, writeRecording } from '../recordings.ts';
import type { Observation } from './observe.ts';
import type { Observations } from './run.ts';

/** The name of the recording for the containerd on PATH and this kernel's cgroups, such as `node-containerd-1.6-cgroup1`. Other runtimes have a directory each. */
export const ownStack = (): string =>
  otherRuntime !== undefined
    ? 'node'
    : `node-containerd-${versionOf('containerd').replace(/\.\d+$/, '')}-cgroup${hasCgroup2() ? 2 : 1}`;

export function readObservations(stack: string): Observations {
  const observations: Observations = new Map();
  for (const [question, answer] of hasRecording(stack) ? readRecording(stack) : []) {
    const [title = '', section = ''] = question.split(': ');
    observations.set(title, { ...observations.get(title), [section]: answer });
  }
  return observations;
}

export function writeObservations(stack: string, observations: Observations): void {
  const lines = [...observations].flatMap(([title, sections]) =>
    Object.entries(sections).map(([section, answer]) => [`${title}: ${section}`, answer] as const),
  );
  writeRecording(stack, lines);
}

/** A line for each value in which Balsa differs. It begins with the section. */
export const differences = (ours: Observation | undefined, theirs: Observation | undefined): string[] =>
  valueDifferences(ours, theirs).map((line) => line.replace(/^\./, ''));
