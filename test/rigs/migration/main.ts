/** `npm run test:migration`: moves an application from a cluster like k3s's to Balsa. docs/internals/testing.md has the options. */
import { parseArgs } from 'node:util';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { withCleanUp } from '../../bench/common/clean-up.ts';
import { enterOwnHost } from '../../harness/own-host.ts';
import { programsIn, requireRoot } from '../../harness/test-node.ts';
import { maxKills } from './kills.ts';
import { destinations } from './move.ts';
import { wholeNumbers } from './options.ts';
import { preparePrograms } from './source/programs.ts';
import { runTrial } from './trial.ts';

const { values: options } = parseArgs({
  options: {
    to: { type: 'string' },
    seed: { type: 'string', default: '1' },
    kills: { type: 'string', default: '3' },
    megabytes: { type: 'string', default: '20' },
    'data-dir': { type: 'string' },
    dist: { type: 'string', default: 'dist' },
  },
});
const [seed, kills, megabytes] = wholeNumbers(options, 'seed', 'kills', 'megabytes');
if (kills > maxKills) throw new Error(`--kills takes at most ${maxKills}`);
const chosen = destinations.filter((name) => name === (options.to ?? name));
if (chosen.length === 0) throw new Error(`--to takes ${destinations.join(' or ')}`);
requireRoot();
await preparePrograms();
await enterOwnHost(import.meta.url);

for (const destination of chosen) {
  const log = (line: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${destination}: ${line}`);
  const trial = { destination, seed, kills, megabytes, log, dataDir: options['data-dir'] };
  try {
    await withCleanUp((scope) => runTrial(scope, { ...trial, programs: programsIn(options.dist, 'node') }));
  } catch (error) {
    log(`FAILED, with logs in build/migration/${destination}-${seed}: ${errorMessage(error)}`);
    process.exit(1);
  }
}
console.log(`${chosen.length} passed, 0 failed`);
