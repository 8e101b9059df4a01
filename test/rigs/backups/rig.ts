import { shippedStack } from '../../../scripts/test/shipped-stack.ts';
import { withCleanUp } from '../../bench/common/clean-up.ts';
import { programsIn } from '../../harness/test-node.ts';
import { choose, finish, optionsOf } from '../program.ts';
import { startBanks } from './judge.ts';

const options = optionsOf('backups');
const fileSystems = choose(options['file-systems'], ['ext4', 'xfs', 'btrfs']);
Object.assign(process.env, await shippedStack());

const counts = { passed: 0, warned: 0, failed: 0 };
for (const fileSystem of fileSystems)
  await withCleanUp(async (scope) => {
    const judge = await startBanks(scope, fileSystem, programsIn(options.dist, 'node'));
    for (let number = 1; number <= options.backups; number++) {
      const { consistency, warning, postgres, sqlite } = await judge();
      const isSound = [postgres, sqlite].every((result) => typeof result === 'number');
      const outcome = warning ? 'warned' : isSound ? 'passed' : 'failed';
      counts[outcome]++;
      console.log(
        `${fileSystem} ${number} (${consistency}) ${outcome}: ${JSON.stringify({ postgres, sqlite, warning })}`,
      );
      // The next backup would be of a damaged database.
      if (outcome === 'failed') break;
    }
  });
console.log(`${counts.warned} warned of\n${counts.passed} passed, ${counts.failed} failed`);
finish(counts.failed === 0 && counts.passed > 0);
