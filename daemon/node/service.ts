// The systemd service, for commands that stop or start the node that it runs.

import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { type Config, loadConfig } from '../config/config.ts';
import { readVariables, serviceOptionsFile } from '../config/environment-file.ts';
import { holderOf } from '../data-directory/run-dir.ts';
import { runProgram } from '../lib/run-program.ts';

const unit = 'balsad.service';
/** A new server copies the whole store before it is Ready. */
const startTimeoutMs = 3_600_000;

/** Empty on a host without systemd. */
async function property(name: string): Promise<string> {
  if (!existsSync('/run/systemd/system')) return '';
  return (await runProgram('systemctl', ['show', `--property=${name}`, '--value', unit])).stdout.trim();
}

/** Whether the balsad that runs with these directories is the service's. systemd would restart it after a signal. */
export async function isRunByService({ runDir }: Config): Promise<boolean> {
  const pid = holderOf(runDir);
  return pid !== undefined && Number(await property('MainPID')) === pid;
}

/** Whether the service runs this node, or is meant to: it may have failed, wait for a restart or have been stopped. */
export async function belongsToService(config: Config): Promise<boolean> {
  if (holderOf(config.runDir) !== undefined) return isRunByService(config);
  const isIdle = ['', 'inactive'].includes(await property('ActiveState'));
  if (isIdle && (await property('UnitFileState')) !== 'enabled') return false;
  const variables = existsSync(serviceOptionsFile) ? readVariables(readFileSync(serviceOptionsFile, 'utf8')) : {};
  const { dataDir } = loadConfig({}, variables);
  return existsSync(dataDir) && realpathSync(dataDir) === realpathSync(config.dataDir);
}

export async function stopService(): Promise<void> {
  await runProgram('systemctl', ['stop', unit]);
}

/** With `waits`, resolves when the node is Ready. */
export async function startService({ waits }: { readonly waits: boolean }): Promise<void> {
  await runProgram('systemctl', ['start', ...(waits ? [] : ['--no-block']), unit], { timeoutMs: startTimeoutMs });
}
