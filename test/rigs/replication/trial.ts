import { setTimeout as delay } from 'node:timers/promises';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { operationOf } from '../../../daemon/volumes/operations/rules/operation.ts';
import { isReplicated, replicationOf } from '../../../daemon/volumes/replication/rules/record.ts';
import { sql } from '../../harness/postgres/programs.ts';
import { limitBandwidth } from '../failover/network-faults.ts';
import { Random } from '../simulation/random.ts';
import { type Cast, type Fault, faultKinds, type Heal, isolate, partition } from './faults.ts';
import type { Ledger } from './ledger.ts';
import { describeRecord, protectedCast, recover } from './recovery.ts';
import type { ReplicationSite } from './site.ts';

interface Trial extends Cast {
  readonly ledger: Ledger;
  readonly random: Random;
  readonly fault: Fault;
  /** Injects the fault, and notes the volume's state at that moment. */
  strike(): Promise<Heal>;
}

const waitBetween = ({ random }: Trial, lowMs: number, highMs: number) => delay(random.between(lowMs, highMs));

/** From too short to be noticed, to long enough for a failover. */
const letFaultLast = (trial: Trial) => waitBetween(trial, 1000, 14_000);

/** Polls often, to hit a short state. */
const catchMoment = ({ site }: Trial, what: string, check: () => Promise<unknown>) =>
  eventually(what, check, site.options.timeoutMs, 100);

async function stateOf(ledger: Ledger): Promise<string> {
  const volume = await ledger.volume();
  const step = operationOf(volume)?.step;
  return `${step ? `${step}, ` : ''}${describeRecord(replicationOf(volume))}`;
}

/** The fault is the only one, so PostgreSQL must commit again while it lasts. */
async function lasting(trial: Trial): Promise<void> {
  const heal = await trial.strike();
  await waitBetween(trial, 6000, 12_000);
  if (!trial.fault.isOutage) await trial.ledger.nextCommit();
  await waitBetween(trial, 0, 1500);
  await heal();
}

/** The fault ends at about the time when it is noticed. */
async function brief(trial: Trial): Promise<void> {
  const heal = await trial.strike();
  await waitBetween(trial, 500, 8000);
  await heal();
}

export const rewriteBallast = `drop table if exists ballast;
  create table ballast as select repeat(md5(random()::text), 50) from generate_series(1, 2000)`;

async function resync(trial: Trial): Promise<void> {
  const { site, ledger, standby } = trial;
  const reconnect = await partition('primary', 'standby').inject(trial);
  await ledger.nextCommit();
  await sql(ledger.endpoint, rewriteBallast);

  const speedUp = limitBandwidth(site.wires, standby, '8mbit');
  await reconnect();
  await standby.sh('until grep cs:SyncTarget /proc/drbd; do sleep 0.5; done', site.options.timeoutMs);
  await waitBetween(trial, 0, 1500);
  const heal = await trial.strike();
  speedUp();
  await letFaultLast(trial);
  await heal();
}

/** The old primary is cut off, and goes on running. The fault comes before or after the standby's promotion. */
async function failover(trial: Trial): Promise<void> {
  const { ledger, random, standby } = trial;
  const reconnect = await isolate('primary').inject(trial);
  const waitsForPromotion = random.chance(0.5);
  await catchMoment(trial, 'a failover begins', async () => {
    const record = await ledger.record();
    return record?.primary === standby.name || (!waitsForPromotion && record?.request);
  });
  if (waitsForPromotion) await waitBetween(trial, 0, 5000);

  const heal = await trial.strike();
  await waitBetween(trial, 500, 6000);
  const [first, second] = random.chance(0.5) ? [heal, reconnect] : [reconnect, heal];
  await Promise.all([first(), waitBetween(trial, 0, 6000).then(second)]);
}

/** A fault may interrupt the command, or make Balsa roll the conversion back. Its user then runs it again. */
async function convert({ site, ledger }: Trial, replicas: number): Promise<void> {
  await site.retry(`the conversion to ${replicas} replicas`, async () => {
    const volume = await ledger.volume();
    if (operationOf(volume)) return false;
    if (isReplicated(volume) === replicas > 1) return true;
    await site.server.balsactlOutput('volume', 'convert', ledger.claim, `--replicas=${replicas}`);
    return false;
  });
}

/** Takes the volume to one copy and back. The fault comes at one of the states that it passes on either way. */
async function conversion(trial: Trial): Promise<void> {
  const { ledger, random } = trial;
  const struckWay = random.pick([1, 2, 2]);

  for (const replicas of [1, 2]) {
    const seen = new Set([await stateOf(ledger)]);
    const wanted = random.between(2, replicas === 1 ? 6 : 9);
    const strikeOnTheWay = async () => {
      await catchMoment(trial, 'the conversion goes on', async () => {
        const state = await stateOf(ledger);
        const isLast = replicas === 1 ? /not replicated/ : /Syncing|Current.*Current/;
        return seen.add(state).size >= wanted || isLast.test(state);
      });
      const heal = await trial.strike();
      await letFaultLast(trial);
      await heal();
    };
    await Promise.all([convert(trial, replicas), replicas === struckWay && strikeOnTheWay()]);
  }
}

const circumstances = Object.entries({ lasting, resync, failover, brief, conversion });

/** The counts of kinds and circumstances have no common divisor, so any 35 consecutive seeds have each pair of them. */
export function planOf(seed: number) {
  const kind = faultKinds[seed % faultKinds.length]!;
  const fault = kind[Math.floor(seed / faultKinds.length) % kind.length]!;
  const [circumstance, play] = circumstances[seed % circumstances.length]!;
  return { name: `${circumstance}:${fault.name}`, fault, play };
}

export const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

export interface TrialResult {
  readonly summary: string;
  readonly followedAdvice: readonly string[];
}

/** Throws on a finding, and leaves the site as it is then. */
export async function runTrial(site: ReplicationSite, ledger: Ledger, seed: number): Promise<TrialResult> {
  const { fault, play } = planOf(seed);
  const cast = await site.retry('two current copies', () => protectedCast(site, ledger));
  const [began, commitsBefore] = [Date.now(), ledger.acknowledged.length];

  let struckAt = '';
  async function strike(): Promise<Heal> {
    struckAt = await site.retry('the volume is read', () => stateOf(ledger));
    site.note(`seed ${seed}: ${fault.name} begins at ${struckAt}`);
    const heal = await fault.inject(cast);
    return () => {
      site.note(`seed ${seed}: ${fault.name} ends`);
      return heal();
    };
  }
  await play({ ...cast, ledger, fault, random: new Random(seed), strike });
  const followedAdvice = await recover(site, ledger);

  const parts = [
    `struck at [${struckAt}]`,
    `${ledger.acknowledged.length - commitsBefore} commits`,
    `longest pause ${seconds(ledger.longestPauseMs(began))}`,
    `ends on ${ledger.endpoint.machine.name} after ${seconds(Date.now() - began)}`,
    ...followedAdvice.map((command) => `followed the advice "${command}"`),
  ];
  return { summary: parts.join(', '), followedAdvice };
}
