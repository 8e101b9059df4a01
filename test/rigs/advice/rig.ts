// Provokes one complaint at a time on two real nodes, and follows the advice that Balsa prints while PostgreSQL commits.
// The complaint must then be gone, no second PostgreSQL may have run on the claim, and the database must pass
// pg_amcheck with every acknowledged row, unless Balsa has named the loss beforehand. Each kind of action is followed
// from at least one of the messages that advise it; --list shows them all, and the kinds that are not followed.

import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { withCleanUp } from '../../bench/common/clean-up.ts';
import { enterOwnHost } from '../../harness/own-host.ts';
import { programsIn } from '../../harness/test-node.ts';
import { finish, log, optionsOf, refuse } from '../program.ts';
import { AdviceSite } from './site.ts';
import { notFollowed, trials, trialsOf } from './table.ts';
import { runTrial } from './trial.ts';

const options = optionsOf('advice');
if (options.list) {
  const { printedActions } = await import('./printed-actions.ts');
  for (const [action, places] of printedActions()) {
    const outcome = trialsOf(action).join(', ') || `not followed: ${notFollowed[action]}`;
    console.log([`${action}: ${outcome}`, ...places].join('\n    '));
  }
  finish(true);
}

const chosen = Object.keys(trials).filter((name) => options.only.test(name));
if (chosen.length === 0) refuse(`the trials are ${Object.keys(trials).join(' ')}`);
await enterOwnHost(import.meta.url);
mkdirSync(options.out, { recursive: true });

const counts = { passed: 0, failed: 0 };

async function passes(site: AdviceSite, name: string): Promise<boolean> {
  site.transcript = [];
  try {
    const followed = await runTrial(site, trials[name]);
    log(`${name}: ${site.database.acknowledged.length} rows are whole after: ${followed}`);
    return true;
  } catch (error) {
    log(`${name}: FAILED, with its logs in ${options.out}: ${errorMessage(error)}`);
    for (const { node } of site.machines) cpSync(node.log, join(options.out, `${name}-${node.name}.log`));
    return false;
  } finally {
    writeFileSync(join(options.out, `${name}.txt`), site.transcript.join('\n'));
  }
}

// The trials share a site until one of them fails.
while (chosen.length > 0)
  await withCleanUp(async (scope) => {
    const site = new AdviceSite(scope, programsIn(options.dist), 1000 * options.timeout);
    await site.start();
    for (let isWhole = true; isWhole && chosen.length > 0;) {
      isWhole = await passes(site, chosen.shift());
      counts[isWhole ? 'passed' : 'failed']++;
    }
  });
console.log(`${counts.passed} passed, ${counts.failed} failed`);
finish(counts.failed === 0);
