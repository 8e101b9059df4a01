// What a job needs, and neither Debian nor conda-forge has. A job that lacks something is not run.
import { isInstalled } from '../../daemon/lib/program-path.ts';
import { findProgram } from '../../test/rigs/differential/programs.ts';
import { rigs } from '../../test/rigs/table.ts';
import type { Job } from './jobs.ts';

/** By test file: a variable that names files which the user has downloaded. */
const variables: ReadonlyMap<string, string> = new Map([
  ['test/stacks/traefik.test.ts', 'BALSA_TEST_CHARTS'],
  // On another machine, these need nodejs.org's build for arm64.
  ...(process.arch === 'arm64' ? [] : ['archive-arm64', 'archive-arm64-machine']).map(
    (name) => [`test/stacks/${name}.test.ts`, 'BALSA_MAKER_BUILDS'] as const,
  ),
]);

export function missingFor({ rig, files }: Job): string[] {
  const [rigName, ...args] = rig ?? [];
  const { needs = [], needsKubernetes } = rigs.find(({ name }) => name === rigName) ?? {};
  return [
    ...needs.filter((program) => !isInstalled(program)),
    ...(needsKubernetes?.(args) ?? []).filter((program) => findProgram(program) === undefined),
    ...files.flatMap((file) => variables.get(file) ?? []).filter((name) => !process.env[name]),
  ];
}
