// Makes one entry of a real node's data directory at a time missing, empty, cut short, flipped, unreadable or older,
// and starts the node. The cluster must then have every write and volume, or name the entry with a remedy, which the
// rig follows. A case has a name such as missing:pki/ca.key. Entries whose names differ only in IDs count as one, and
// the files inside volumes and images are not damaged singly.

import { cpSync } from 'node:fs';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { type Scope, withCleanUp } from '../../bench/common/clean-up.ts';
import { enterOwnHost } from '../../harness/own-host.ts';
import { eventually, programsIn } from '../../harness/test-node.ts';
import { choose, finish, log, optionsOf } from '../program.ts';
import { Random } from '../simulation/random.ts';
import { pairsIn } from './entries.ts';
import { DamageSite, layouts } from './site.ts';
import { runTrial, undoDamage } from './trial.ts';

const options = optionsOf('damage');
const chosen = choose(options.layouts, Object.keys(layouts));
await enterOwnHost(import.meta.url);

const random = new Random(options.seed);
const counts = { passed: 0, failed: 0 };

/** Runs the pairs that are not `tried` yet, until a failure spoils the site. Returns whether all are done. */
async function runOnNewSite(scope: Scope, layout: string, tried: Set<string>): Promise<boolean> {
  const site = new DamageSite(scope, layouts[layout], programsIn(options.dist));
  const trial = { site, random, timeoutMs: 1000 * options.timeout };
  await site.start({ rotatesKeys: !options['without-rotation'] });
  for (;;) {
    // Again for each trial: a start or a restore makes further kinds of entries.
    const pairs = await eventually('a walk', () => pairsIn(site.victim.node.dataDir));
    const pair = [...pairs].findLast((name) => options.only.test(name) && !tried.has(name));
    if (pair === undefined) return true;
    tried.add(pair);
    try {
      const outcome = await runTrial(trial, pair);
      if (outcome !== undefined) counts.passed++;
      log(`${layout} ${pair}: ${outcome ?? 'does not occur'}`);
    } catch (error) {
      const file = `${options.out}/${layout}/${pair.replace(/[^\w.-]+/g, '_')}.log`;
      cpSync(site.victim.node.log, file);
      counts.failed++;
      log(`${layout} ${pair}: FAILED, with its log in ${file}: ${errorMessage(error)}`);
      if (!(await undoDamage(trial))) return false;
    }
  }
}

for (const layout of chosen) {
  const tried = new Set<string>();
  for (let isDone = false; !isDone;) isDone = await withCleanUp((scope) => runOnNewSite(scope, layout, tried));
}
console.log(`${counts.passed} passed, ${counts.failed} failed`);
finish(counts.failed === 0 && counts.passed > 0);
