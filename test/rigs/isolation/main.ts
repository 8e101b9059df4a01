/** `npm run test:isolation`: tenants and a stolen agent try to get at markers. docs/internals/testing.md has the options. */
import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { groupBy } from '../../../daemon/lib/group-by.ts';
import { enterOwnHost } from '../../harness/own-host.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { activities } from './activities.ts';
import { type Finding, Findings } from './findings.ts';
import { startRig } from './rig.ts';

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    minutes: { type: 'string', default: '5' },
    round: { type: 'string', default: '1' },
    activities: { type: 'string', default: Object.keys(activities).join(',') },
    dist: { type: 'string', default: 'dist' },
    out: { type: 'string', default: 'build/isolation' },
  },
});
for (const name of ['seed', 'round'])
  if (!/^[1-9]\d*$/.test(values[name])) throw new Error(`--${name} takes a positive number`);
if (!(Number(values.minutes) >= 0)) throw new Error('--minutes takes a number');
const names = values.activities.split(',');
if (!names.every((name) => Object.hasOwn(activities, name)))
  throw new Error(`--activities takes some of ${Object.keys(activities).join(',')}`);
if (!existsSync(join(values.dist, 'balsad.js'))) throw new Error(`${values.dist} has no balsad.js: run npm run build`);
requireRoot();
await enterOwnHost(import.meta.url);

const out = resolve(values.out, `seed-${values.seed}`);
rmSync(out, { recursive: true, force: true });
mkdirSync(out, { recursive: true });
const log = (line: string): void => void process.stdout.write(`${new Date().toISOString().slice(11, 19)} ${line}\n`);
const fileOf = (finding: Finding): string => join(out, `${findings.all().indexOf(finding) + 1}.json`);
const findings = new Findings((finding) => {
  writeFileSync(fileOf(finding), JSON.stringify(finding, undefined, 2));
  log(`FOUND ${finding.kind}: ${finding.summary.slice(0, 300)}`);
});

function printReport(): void {
  for (const [what, count] of Object.entries(findings.counts).sort()) log(`${count} ${what}`);
  for (const [kind, ofKind] of groupBy(findings.all(), (finding) => finding.kind)) {
    process.stdout.write(`\n${kind}\n`);
    for (const finding of ofKind) {
      const { summary, count, activity, round } = finding;
      const step = round === 0 ? '' : ` --activities ${activity} --round ${round}`;
      process.stdout.write(`  ${summary} (${count} times)\n`);
      process.stdout.write(`    --seed ${values.seed}${step} --minutes 0; see ${fileOf(finding)}\n`);
    }
  }
  log(`${findings.all().length} findings`);
}

const handlers: (() => Promise<void>)[] = [];
let cleaning: Promise<void> | undefined;
const cleanUp = (): Promise<void> =>
  (cleaning ??= (async () => {
    printReport();
    for (const handler of handlers.reverse()) await handler().catch((error) => log(`cannot clean up: ${error}`));
  })());
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void cleanUp().then(() => process.exit(130)));
try {
  const rig = await startRig({ teardown: (handler) => handlers.push(handler) }, resolve(values.dist), findings);
  handlers.push(async () => {
    for (const role of ['server', 'agent']) cpSync(rig.cluster[role].log, join(out, `${role}.log`));
  });
  const end = Date.now() + Number(values.minutes) * 60_000;
  let round = Number(values.round);
  do {
    const times: string[] = [];
    for (const name of names) {
      const began = Date.now();
      await rig.run(Number(values.seed), name, round, activities[name]);
      times.push(`${name} ${Math.round((Date.now() - began) / 1000)} s`);
    }
    log(`round ${round++}: ${times.join(', ')}; the rig has ${Math.round(process.memoryUsage.rss() / 2 ** 20)} MiB`);
  } while (Date.now() < end);
} finally {
  await cleanUp();
}
process.exit(findings.all().length === 0 ? 0 : 1);
