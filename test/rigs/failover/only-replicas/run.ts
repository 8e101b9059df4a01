// Runs the rounds of a seed on one system, or on both side by side.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type Scope, withCleanUp } from '../../../bench/common/clean-up.ts';
import { printHeader, printRow } from '../../../bench/common/markdown.ts';
import { log } from '../../program.ts';
import { Random } from '../../simulation/random.ts';
import { findWorseThanKubernetes, type Outcome, seconds } from './judge.ts';
import { drawRounds } from './plan.ts';
import { runRound, type Setting } from './round.ts';

const outcomesIn = (out: string): string => join(out, 'outcomes.json');

function describe({ writes, newPods, restarts, brokenConnections, outageMs }: Outcome): string {
  const outages = Object.values(outageMs).map(seconds).join(' / ');
  return `${writes} writes, ${newPods} new pods, ${restarts} restarts, ${brokenConnections.length} broken, out ${outages}`;
}

/** Returns whether no application was harmed. */
export async function runRounds(setting: Setting, seed: number, only: RegExp): Promise<boolean> {
  const rounds = drawRounds(setting.cluster, new Random(seed)).filter(({ fault }) => only.test(fault.name));
  if (rounds.length === 0) throw new Error('--only matches no fault, such as "drain" or "link"');

  const outcomes: Outcome[] = [];
  for (const round of rounds)
    for (const outcome of await withCleanUp((scope: Scope) => runRound(scope, setting, round))) {
      outcomes.push(outcome);
      log([`  ${outcome.title.split(': ').at(-1)}: ${describe(outcome)}`, ...outcome.harms].join('; '));
    }
  writeFileSync(outcomesIn(setting.out), JSON.stringify(outcomes, undefined, 2));
  return outcomes.every(({ harms }) => harms.length === 0);
}

/** Runs this rig again with a further flag, and returns the outcomes that it writes to `out`. */
async function runChild(system: string, flag: string, out: string): Promise<Outcome[] | undefined> {
  rmSync(outcomesIn(out), { force: true });
  const rig = new URL('../rig.ts', import.meta.url).pathname;
  const child = spawn(process.execPath, [...process.execArgv, rig, ...process.argv.slice(2), flag], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  createInterface({ input: child.stdout }).on('line', (line) => console.log(`${system.padEnd(10)} ${line}`));
  const [code] = await once(child, 'close');
  if (existsSync(outcomesIn(out))) return JSON.parse(readFileSync(outcomesIn(out), 'utf8'));

  log(`the run on ${system} ended with ${code} before its last round; its logs are in ${out}`);
  return undefined;
}

/** Both run at once, so that a busy machine slows both. Returns whether there is no finding. */
export async function compareWithKubernetes(balsaOut: string, kubernetesOut: string): Promise<boolean> {
  const [balsa, kubernetes] = await Promise.all([
    runChild('Balsa', '--alone', balsaOut),
    runChild('Kubernetes', '--kubernetes=default', kubernetesOut),
  ]);
  if (balsa === undefined || kubernetes === undefined) return false;

  const findings: string[] = [];
  printHeader(['"broken" counts kept connections, and "out" is the outage through each node', 'Balsa', 'Kubernetes']);
  for (const outcome of balsa) {
    const upstream = kubernetes.find(({ title }) => title === outcome.title)!;
    printRow([outcome.title, ...[outcome, upstream].map((one) => [describe(one), ...one.harms].join('; '))]);
    for (const finding of [...outcome.harms, ...findWorseThanKubernetes(outcome, upstream)])
      findings.push(`${outcome.title}: ${finding}`);
  }
  for (const [index, finding] of findings.entries()) log(`FINDING ${index + 1}: ${finding}`);
  log(`${findings.length} findings`);
  return findings.length === 0;
}
