/** `npm run test:backups`: each backup of a busy PostgreSQL and SQLite that was not warned of is sound. docs/internals/testing.md has the options. */
import { parseArgs } from 'node:util';
import { shippedStack } from '../../../scripts/test/shipped-stack.ts';
import { withCleanUp } from '../../bench/common/clean-up.ts';
import { programsIn, requireRoot } from '../../harness/test-node.ts';
import type { FileSystemType } from '../../harness/volumes.ts';
import { startBanks } from './judge.ts';

const { values: options } = parseArgs({
  options: {
    backups: { type: 'string', default: '20' },
    'file-systems': { type: 'string', default: 'ext4,xfs,btrfs' },
    dist: { type: 'string', default: 'dist' },
  },
});
if (!/^[1-9]\d*$/.test(options.backups) || !/^((ext4|xfs|btrfs)(,|$))+$/.test(options['file-systems']))
  throw new Error('--backups takes a number, and --file-systems some of ext4,xfs,btrfs');
requireRoot();
Object.assign(process.env, await shippedStack());

const counts = { passed: 0, warned: 0, failed: 0 };
for (const fileSystem of options['file-systems'].split(',') as FileSystemType[])
  await withCleanUp(async (scope) => {
    const judge = await startBanks(scope, fileSystem, programsIn(options.dist, 'node'));
    for (let number = 1; number <= Number(options.backups); number++) {
      const { consistency, warning, postgres, sqlite } = await judge();
      const isSound = [postgres, sqlite].every((result) => typeof result === 'number');
      const outcome = warning ? 'warned' : isSound ? 'passed' : 'failed';
      counts[outcome]++;
      console.log(
        `${fileSystem} ${number} (${consistency}) ${outcome}: ${JSON.stringify({ postgres, sqlite, warning })}`,
      );
    }
  });
console.log(`${counts.warned} warned of\n${counts.passed} passed, ${counts.failed} failed`);
process.exit(counts.failed === 0 ? 0 : 1);
