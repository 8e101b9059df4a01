import { bundled, bundledFile } from './bundled.ts';
import type { DebianFiles } from './debian-files.ts';
import { differences, pinsOf, testedPackages } from './debian-versions.ts';
import type { MakerBuild } from './maker-builds.ts';

/**
 * Prints each difference between what a build takes and what was tested.
 * A difference is no error, because Debian's mirrors keep only a suite's newest versions.
 */
export function reportUntested(debian: DebianFiles, makerBuilds: readonly MakerBuild[], architecture: string): void {
  const lines = differences(testedPackages(), pinsOf(debian), architecture);
  for (const { program, fileName } of makerBuilds)
    lines.push(`${program} is the maker's ${fileName}, but ${bundled.programs[program].version} in ${bundledFile}`);
  for (const line of lines) console.error(`balsa: ${architecture}: ${line}`);
}
