import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import type { Scope } from '../../bench/common/clean-up.ts';
import type { Programs } from '../../harness/test-node.ts';
import { Random } from '../simulation/random.ts';
import { assertHasRows } from '../volumes/database.ts';
import { deployApplication } from './application/deploy.ts';
import * as checks from './checks.ts';
import { History } from './history.ts';
import { killImports } from './kills.ts';
import { type Destination, Move, oldFiles } from './move.ts';
import { SourceCluster } from './source/cluster.ts';
import { storageDir } from './source/layout.ts';

export interface Trial {
  readonly destination: Destination;
  readonly seed: number;
  readonly kills: number;
  /** Of a table that is added to the database. */
  readonly megabytes: number;
  readonly programs: Programs;
  /** See `SourceOptions`. */
  readonly dataDir?: string;
  readonly logsTo: string;
  readonly log: (line: string) => void;
}

/** Starts the database and its writer in the source. */
async function startDatabase({ database }: Move, megabytes: number): Promise<void> {
  await database.start();
  await database.sql(
    `create table bulk as select n, repeat(md5(n::text), 30) from generate_series(1, ${megabytes * 1024}) n`,
  );
  await database.sql('checkpoint');
}

/** From the last write in the source to the first in Balsa. On another machine, Balsa is started beforehand. */
async function switchOver(move: Move, beforeImport: () => Promise<void>, log: Trial['log']): Promise<string[]> {
  const { database, destination } = move;
  if (destination === 'another') await move.startTarget();
  database.longestPauseMs = 0;
  await move.stopSource();
  const files = oldFiles();
  log('the source is killed');
  if (destination === 'same') await move.startTarget();
  await beforeImport();
  log('importing');
  const { code, stdout, stderr } = await move.import();
  assert.equal(code, 0, stdout + stderr);
  log(`imported\n${stderr}${stdout}`.trimEnd());
  await database.checkRows();
  const megabytes = Number.parseInt(execFileSync('du', ['-sm', storageDir], { encoding: 'utf8' }), 10);
  const seconds = (database.longestPauseMs / 1000).toFixed(1);
  log(`downtime: ${seconds} s, with ${megabytes} MiB in volumes, at a load of ${loadavg()[0].toFixed(1)}`);
  return files;
}

/** The old cluster starts again, with all that it had acknowledged. */
async function goBackAndForth(move: Move, oldRows: readonly number[], state: object): Promise<void> {
  const { source, target, destination } = move;
  if (destination === 'same') {
    await target.stop();
    await target.balsad('--stop-all');
  }
  await source.start();
  assertHasRows(await move.oldDatabase.verifiedRows(), oldRows, 'rows of the old cluster');
  await checks.assertServes(source.client, source.host, { ingress: false });
  assert.deepEqual(await checks.applicationState(source.client), state);
  await source.killAll();
  if (destination === 'same') await move.startTarget();
  await move.database.checkRows();
}

async function outliveUninstall(move: Move): Promise<void> {
  await move.source.uninstall();
  await move.database.checkRows();
  await checks.assertServes(move.client, move.target);
  await move.target.kubectl(['delete', 'pod', 'db-0']);
  await move.database.checkRows();
  await checks.assertJobRanOnce(move);
}

async function runSteps(scope: Scope, move: Move, { seed, kills, megabytes, log }: Trial): Promise<void> {
  const { source, database } = move;
  await source.start();
  await Promise.all([deployApplication(source), startDatabase(move, megabytes)]);
  await checks.assertServes(source.client, source.host, { ingress: false });
  const state = await checks.applicationState(source.client);
  log('the application runs in the source');
  const { findings, needingTraefik } = await move.checkAndExport();
  assert.deepEqual([...findings.map(({ id }) => id), ...needingTraefik], ['host-path'], JSON.stringify(findings));

  const history = new History();
  scope.teardown(() => history.stop());
  let oldRows: number[] = [];
  const beforeImport = async (): Promise<void> => {
    oldRows = [...database.acknowledged];
    await history.follow(move.client);
    await killImports(move, history, new Random(seed), kills, log);
  };
  const files = await switchOver(move, beforeImport, log);
  await checks.assertServes(move.client, move.target);
  assert.deepEqual(await checks.applicationState(move.client), state);
  await checks.assertWebhookGuards(move);
  await checks.assertHelmWorks(move);
  history.assertNothingActedEarly();
  history.stop();
  await checks.assertNothingOfK3s(move);
  assert.deepEqual(oldFiles(), files, "the old cluster's files are unchanged");
  log('the application runs in Balsa');

  await goBackAndForth(move, oldRows, state);
  log('the old cluster has run again');
  await outliveUninstall(move);
  log('the application has outlived the old cluster');
}

async function saveLogs({ source, target }: Move, directory: string): Promise<void> {
  mkdirSync(directory, { recursive: true });
  for (const from of [source.host.directory, target.directory])
    for (const name of readdirSync(from)) if (name.endsWith('.log')) cpSync(join(from, name), join(directory, name));
  const objects = await target.tryKubectl(['describe', 'pods,pvc,pv,helmcharts', '--all-namespaces'], {
    timeout: 20_000,
  });
  writeFileSync(join(directory, 'objects.txt'), objects.stdout);
}

/** Moves the application, and throws if anything is lost. A failure leaves the logs in `logsTo`. */
export async function runTrial(scope: Scope, trial: Trial): Promise<void> {
  const move = new Move(scope, new SourceCluster(scope, { dataDir: trial.dataDir }), trial.destination, trial.programs);
  try {
    await runSteps(scope, move, trial);
  } catch (error) {
    await saveLogs(move, trial.logsTo);
    throw error;
  }
}
