// npm run bundled: lists what in deploy/bundled.json has fallen behind, and exits with 1 if anything has.
// npm run bundled -- --update-debian: writes Debian's current packages into that file.
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { bundled, bundledFile } from '../archive/bundled.ts';
import {
  differences,
  type Pins,
  pinsOf,
  shippedPackages,
  testedPackages,
  withPins,
} from '../archive/debian-versions.ts';
import { projectRoot } from '../archive/run.ts';
import { findOutdated } from './outdated.ts';

function currentDebianPackages(): Pins {
  const debian = shippedPackages('amd64', Date.now());
  try {
    return pinsOf(debian);
  } finally {
    for (const directory of debian.directories) rmSync(directory, { recursive: true });
  }
}

function updateDebian(): void {
  const updated = withPins(bundled, currentDebianPackages());
  writeFileSync(join(projectRoot, bundledFile), `${JSON.stringify(updated, null, 2)}\n`);
}

async function report(): Promise<void> {
  const feeds = {
    endOfLifeUrl: process.env['ENDOFLIFE_URL'] || 'https://endoflife.date',
    githubUrl: process.env['GITHUB_API_URL'] || 'https://api.github.com',
    githubToken: process.env['GITHUB_TOKEN'],
  };
  const findings = await findOutdated(bundled.programs, feeds, new Date());
  try {
    findings.push(...differences(testedPackages(), currentDebianPackages(), 'amd64'));
  } catch (error) {
    findings.push(`Debian's packages could not be checked: ${errorMessage(error)}`);
  }

  for (const finding of findings) console.log(`- ${finding}`);
  if (findings.length > 0) process.exitCode = 1;
  else console.log(`Nothing in ${bundledFile} has fallen behind.`);
}

try {
  const { values } = parseArgs({ options: { 'update-debian': { type: 'boolean' } } });
  if (values['update-debian']) updateDebian();
  else await report();
} catch (error) {
  console.error(`balsa: ${errorMessage(error)}`);
  process.exitCode = 1;
}
