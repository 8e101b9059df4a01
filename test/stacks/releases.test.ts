import { execFileSync } from 'node:child_process';
import t from 'tap';
import { programsOf, releases } from './release.ts';

/** The earlier releases build from the git history. CI runs this early, so that the tests of upgrades find them built. */
t.setTimeout(3_600_000);

for (const release of releases)
  await t.test(`${release.version} builds and starts`, async (t) => {
    const [node, ...balsad] = programsOf(release).balsad;
    // 0.1.1 calls itself 0.1.0.
    const version = release.version.replace('0.1.1', '0.1.0');
    t.match(execFileSync(node!, [...balsad, '--version'], { encoding: 'utf8' }), version);
  });
