import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/config.ts';
import { serviceOptionsFile } from '../config/environment-file.ts';
import { claimDataFormat } from '../data-directory/data-format.ts';
import { claimRunDir, holderOf, stopDaemon } from '../data-directory/run-dir.ts';
import { etcdClientOptions } from '../external-etcd/client-options.ts';
import { errorMessage } from '../lib/errors.ts';
import { awaitAdmission, rejoinConfig, rejoinToken, replaceIdentity } from '../membership/join/replace-identity.ts';
import type { JoinToken } from '../membership/join/token.ts';
import { finishReplacement } from '../snapshots/replace-state.ts';
import { requireStoreClosed } from '../snapshots/store-holder.ts';
import { findRunRecord, readRunRecord } from './run-record.ts';
import { belongsToService, startService, stopService } from './service.ts';

type Say = (text: string) => void;

/** The flags that a later start does not need. */
const ownFlags = ['--join', '--token', '--token-file', '--server-token-file', '--role', '--log-level'];

/** Finds the node's run directory, so that no other node of this host is stopped. */
async function locate(given: Config): Promise<Config> {
  const record = await findRunRecord(given);
  const isOfThisNode = record !== undefined || (await readRunRecord(given.runDir)) === undefined;
  if (!isOfThisNode && holderOf(given.runDir) !== undefined)
    throw new Error(
      `the balsad of ${given.runDir} runs another node than that of ${given.dataDir}: give its --run-dir too`,
    );
  return { ...given, runDir: record?.options.runDir ?? given.runDir };
}

async function replaceWhileStopped(config: Config, token: JoinToken): Promise<string | undefined> {
  await stopDaemon(config.runDir);
  const release = claimRunDir(config.runDir);
  try {
    requireStoreClosed(config.dataDir);
    return await replaceIdentity(config, token);
  } finally {
    release();
  }
}

function describeKept(keptIn: string): string {
  const has = (name: string): boolean => existsSync(join(keptIn, name));
  if (!has('store') && !has('pki/ca.key')) return `Its old keys are in ${keptIn}, which you may delete.`;
  return `Its old ${has('store') ? 'store and ' : ''}keys are in ${keptIn}. They may be a cluster's only copy: delete them only when you are sure that nothing is missing.`;
}

async function startAgain({ sources = {} }: Config, say: Say): Promise<void> {
  const unsaved = Object.values(sources).filter((source) => source.startsWith('--') && !ownFlags.includes(source));
  if (unsaved.length > 0) say(`The service does not get ${unsaved.join(', ')}: it reads ${serviceOptionsFile}.`);
  say('Starting balsad: journalctl -fu balsad shows what it waits for.');
  await startService({ waits: true });
  say('The node is Ready.');
}

/**
 * `balsad rejoin`: gives this node a new identity and store under its old name. balsad is stopped only once the server would admit
 * the node, and its pods run on. A service is started again; any other balsad is left to whoever started it.
 */
export async function rejoin(given: Config, say: Say): Promise<void> {
  const located = await locate(given);
  if (holderOf(located.runDir) === undefined) finishReplacement(located.dataDir);
  const config = rejoinConfig(located);
  claimDataFormat(config.dataDir);
  if (config.role.includes('server')) etcdClientOptions(config);
  const failure = (error: unknown, state: string): Error =>
    new Error(`cannot rejoin ${config.join}: ${errorMessage(error)}\n${state}`);
  let token: JoinToken;
  try {
    token = await rejoinToken(config);
    await awaitAdmission(config, token, say);
  } catch (error) {
    throw failure(error, 'Nothing was changed.');
  }
  const isService = await belongsToService(config);
  if (isService) await stopService();
  const keptIn = await replaceWhileStopped(config, token).catch(async (error: unknown) => {
    if (isService) await startService({ waits: false });
    throw failure(error, `Nothing is lost: repeat the command${isService ? '' : ', or start balsad as it was'}.`);
  });
  say(`${config.nodeName} has rejoined as ${config.role.join(' and ')}.`);
  if (keptIn !== undefined) say(describeKept(keptIn));
  if (isService) await startAgain(config, say);
  else say('Start balsad as before: it needs no token.');
}
