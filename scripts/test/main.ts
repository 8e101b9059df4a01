// npm test [-- [--stack=host|shipped] <suite>|<file>...]: installs and builds what the chosen tests need, and runs them. The suites are in suites.ts.
import { existsSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { projectFiles, projectRoot } from '../lib/project-files.ts';
import { say, setup } from '../setup.mjs';
import { runTests } from './runner.ts';
import { needsAllPrograms, planRuns, type Run } from './suites.ts';

function plan(): Run[] {
  const isFile = (word: string): boolean => word.endsWith('.ts') && existsSync(resolve(projectRoot, word));
  const words = process.argv.slice(2);
  const wanted = words.map((word) => (isFile(word) ? relative(projectRoot, resolve(projectRoot, word)) : word));
  try {
    return planRuns(wanted, [...new Set([...projectFiles(), ...wanted.filter(isFile)])]);
  } catch (error) {
    say((error as Error).message);
    process.exit(2);
  }
}

const runs = plan();
if (process.env['BALSA_SKIP_SETUP'] !== '1')
  setup(['build', 'run', runs.some(needsAllPrograms) ? 'test' : 'quick-test']);
process.exitCode = await runTests(runs);
