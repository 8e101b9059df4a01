import { errorMessage } from '../../../daemon/lib/errors.ts';
import { withCleanUp } from '../../bench/common/clean-up.ts';
import { enterOwnHost } from '../../harness/own-host.ts';
import { programsIn } from '../../harness/test-node.ts';
import { choose, log, optionsOf, refuse } from '../program.ts';
import { maxKills } from './kills.ts';
import { destinations } from './move.ts';
import { preparePrograms } from './source/programs.ts';
import { runTrial } from './trial.ts';

const options = optionsOf('migration');
const { seed, kills, megabytes } = options;
if (kills > maxKills) refuse(`--kills takes at most ${maxKills}`);
const chosen = choose(options.to, destinations);
await preparePrograms();
await enterOwnHost(import.meta.url);

for (const destination of chosen) {
  log(`--to ${destination}`);
  const logsTo = `${options.out}/${destination}-${seed}`;
  const trial = { destination, seed, kills, megabytes, log, logsTo, dataDir: options['data-dir'] };
  try {
    await withCleanUp((scope) => runTrial(scope, { ...trial, programs: programsIn(options.dist, 'node') }));
  } catch (error) {
    log(`FAILED, with logs in ${logsTo}: ${errorMessage(error)}`);
    process.exit(1);
  }
}
console.log(`${chosen.length} passed, 0 failed`);
