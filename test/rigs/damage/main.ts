/** `npm run test:damage`: damages each entry of a real node's data directory in each way. docs/internals/testing.md has the options. */
import { cpSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { enterOwnHost } from '../../harness/own-host.ts';
import { eventually, programsIn, requireRoot } from '../../harness/test-node.ts';
import { Random } from '../simulation/random.ts';
import { pairsIn } from './entries.ts';
import { layouts, Site } from './site.ts';
import { runTrial, undoDamage } from './trial.ts';

const { values: options } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    layouts: { type: 'string', default: Object.keys(layouts).join(',') },
    only: { type: 'string', default: '' },
    timeout: { type: 'string', default: '60' },
    'without-rotation': { type: 'boolean', default: false },
    dist: { type: 'string', default: 'dist' },
  },
});
if (!/^\d+$/.test(options.seed) || !(Number(options.timeout) > 0)) throw new Error('--seed and --timeout take numbers');
const chosen = options.layouts.split(',');
if (!chosen.every((name) => Object.hasOwn(layouts, name))) throw new Error(`--layouts takes ${Object.keys(layouts)}`);
const only = new RegExp(options.only);
requireRoot();
await enterOwnHost(import.meta.url);

const random = new Random(Number(options.seed));
const counts = { passed: 0, failed: 0 };
let isInterrupted = false;
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => (isInterrupted = true));

/** Runs the pairs that are not `tried` yet, until a failure spoils the site. Returns whether all are done. */
async function runOnNewSite(layout: string, tried: Set<string>): Promise<boolean> {
  const log = (line: string): void => console.log(`${new Date().toISOString().slice(11, 19)} ${layout} ${line}`);
  const site = new Site(layouts[layout], programsIn(options.dist));
  const trial = { site, random, timeoutMs: 1000 * Number(options.timeout) };
  try {
    await site.start({ rotatesKeys: !options['without-rotation'] });
    for (;;) {
      // Again for each trial: a start or a restore makes further kinds of entries.
      const pairs = await eventually('a walk', () => pairsIn(site.victim.node.dataDir));
      const pair = [...pairs].findLast((name) => only.test(name) && !tried.has(name));
      if (pair === undefined || isInterrupted) return true;
      tried.add(pair);
      try {
        const outcome = await runTrial(trial, pair);
        if (outcome !== undefined) counts.passed++;
        log(`${pair}: ${outcome ?? 'does not occur'}`);
      } catch (error) {
        if (isInterrupted) return true;
        const file = `build/damage/${layout}/${pair.replace(/[^\w.-]+/g, '_')}.log`;
        cpSync(site.victim.node.log, file);
        counts.failed++;
        log(`${pair}: FAILED, with its log in ${file}: ${errorMessage(error)}`);
        if (!(await undoDamage(trial))) return false;
      }
    }
  } finally {
    await site.destroy();
  }
}

for (const layout of chosen) {
  const tried = new Set<string>();
  for (let isDone = false; !isDone && !isInterrupted; ) isDone = await runOnNewSite(layout, tried);
}
console.log(`${counts.passed} passed, ${counts.failed} failed`);
process.exit(isInterrupted ? 130 : counts.failed === 0 && counts.passed > 0 ? 0 : 1);
