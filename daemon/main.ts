import './lib/exit-on-old-node.js';
import './lib/bigint-json.ts';
import { resolve } from 'node:path';
import { CommanderError } from 'commander';
import { stopTimeoutMs } from './config/checks/values.ts';
import { type Config, ConfigError, resolveConfig } from './config/config.ts';
import type { GivenOptions } from './config/given-options.ts';
import { unreadK3sVariables } from './config/k3s/command-line.ts';
import { checkK3sNotes } from './config/k3s/load.ts';
import { kebab } from './config/options.ts';
import { warnOnStderr } from './config/repeated-flags.ts';
import { environmentWarnings, givenOptions, withSources } from './config/sources.ts';
import { doNotRestart, LeftClusterError, rejoinAdvice, wasRemoved } from './data-directory/left-cluster.ts';
import { claimRunDir, holderOf } from './data-directory/run-dir.ts';
import { within } from './lib/bounded-wait.ts';
import { NotConfirmedError, notConfirmedExitCode } from './lib/confirm.ts';
import { errorMessage } from './lib/errors.ts';
import { exitSoon } from './lib/exit-soon.ts';
import { createLogger, type Logger } from './lib/logger.ts';
import { waitForPlausibleClock } from './lib/plausible-clock.ts';
import { recentLines } from './lib/recent-log-lines.ts';
import { allowSlowLinks } from './lib/slow-links.ts';
import { connectServiceManager, type ServiceManager } from './lib/systemd/service-manager.ts';
import { catchUncaught } from './lib/uncaught-errors.ts';
import { requirePrivileges } from './membership/privileges.ts';
import { loadNetlink } from './netlink/netlink.ts';
import { clean } from './node/clean.ts';
import { readCommandLine } from './node/command-line.ts';
import { crioDropInFor } from './node/crio-drop-in.ts';
import { type RunningNode, startFollowingAddress } from './node/follow-address.ts';
import { releaseIdleMemory, releaseScarceMemory } from './node/idle-memory.ts';
import { startNode } from './node/node.ts';
import { checkOptionsAtStart } from './node/option-warnings.ts';
import { lowerOomScore, raiseLimits, resetEnvironment } from './node/process-settings.ts';
import { writeRunRecord } from './node/run-record.ts';
import { renewLeaseAfterSlowLoad } from './node/start-heartbeat.ts';
import { stopAll, stopAllIfRemoved } from './node/stop-all.ts';
import { recordRun } from './node/support/last-run.ts';
import { finishReplacement } from './snapshots/replace-state.ts';
import { enableAcceptors } from './transport/acceptors.ts';

allowSlowLinks();

let flags: Record<string, unknown> = {};
let given: GivenOptions = new Map();
/** Held until the options have said how to log. */
const warnings = new Set(environmentWarnings(process.env));
const warn = (warning: string): void => void warnings.add(warning);

function fail(message: string, code = 1): never {
  const line = `balsad: ${withSources(message, given)}\n`;
  process.stderr.write(line);
  // For the copy of the log in the run directory.
  recentLines.add(line);
  process.exit(code);
}

async function reset(config: Config, logger: Logger): Promise<void> {
  const { resetCluster } = await import('./snapshots/cluster-reset.ts');
  const { snapshot, keptIn, removed } = await resetCluster(config, logger);
  const lines = [
    `${config.nodeName} is now the only server of its cluster.`,
    `A snapshot is in ${snapshot}, the store as it was in ${keptIn}.`,
    'Start balsad without --cluster-reset.',
    ...(removed.length === 0 ? [] : [`Removed: ${removed.join(', ')}. To use one, ${rejoinAdvice}.`]),
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
  exitSoon();
}

async function move(config: Config, file: string, logger: Logger): Promise<void> {
  const { moveToEtcd } = await import('./external-etcd/move-to-etcd.ts');
  const { revision, keptIn } = await moveToEtcd(config, file, logger);
  const lines = [
    `${file} holds the cluster at revision ${revision}. The store as it was is in ${keptIn}.`,
    'Run this on every other server too. Restore the file with the highest revision with etcdutl snapshot restore, start etcd,',
    'and then start the servers with --store-endpoints.',
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
}

async function rejoinCluster(config: Config): Promise<void> {
  const other = ['clean', 'clusterReset', 'stopAll', 'moveToEtcd'].find((name) => flags[name] !== undefined);
  if (other !== undefined) throw new ConfigError(`rejoin cannot be used with --${kebab(other)}`);
  for (const warning of warnings) warnOnStderr(warning);
  const { rejoin } = await import('./node/rejoin.ts');
  return rejoin(config, (text) => process.stdout.write(`${text}\n`));
}

async function leaveCluster(config: Config): Promise<void> {
  if (flags['clusterReset'] === true) throw new ConfigError('leave cannot be used with --cluster-reset');
  if (flags['stopAll'] === true) throw new ConfigError('leave cannot be used with --stop-all');
  if (flags['moveToEtcd'] !== undefined) throw new ConfigError('leave cannot be used with --move-to-etcd');
  for (const warning of warnings) warnOnStderr(warning);
  const isRunning = holderOf(config.runDir) !== undefined;
  const { leave } = await import('./membership/leave.ts');
  await leave(config, flags, (text) => process.stdout.write(`${config.nodeName}: ${text}\n`));
  if (!isRunning) await stopAllIfRemoved(config, createLogger(undefined, config.logLevel));
  process.stdout.write(
    `${config.nodeName} has left the cluster; balsad --clean --keep-volumes removes its state, and keeps its volumes and your files\n`,
  );
  exitSoon();
}

async function stopNodeAndPods(config: Config): Promise<void> {
  for (const warning of warnings) warnOnStderr(warning);
  await stopAll(config, createLogger(undefined, config.logLevel));
  process.stdout.write('The node and its pods are stopped. Start balsad to run them again.\n');
}

async function run(): Promise<void> {
  resetEnvironment();
  flags = readCommandLine(process.argv.slice(2), warn);
  given = givenOptions(flags, process.env);
  let config = resolveConfig(given);
  if (config.k3s === undefined) for (const warning of unreadK3sVariables(process.env)) warn(warning);
  if (flags['crioConfig'] === true) {
    for (const warning of warnings) warnOnStderr(warning);
    process.stdout.write(crioDropInFor(config));
    return;
  }
  const order = (['leave', 'rejoin', 'clean', 'stopAll'] as const).find((name) => flags[name] === true);
  requirePrivileges(config, order ?? 'start');
  if (order === 'rejoin') return rejoinCluster(config);
  if (flags['leave'] === true) return leaveCluster(config);
  if (flags['stopAll'] === true) return stopNodeAndPods(config);
  const release = claimRunDir(config.runDir);
  const logger = createLogger(undefined, config.logLevel);
  for (const warning of warnings) logger.warn(warning);
  // Under systemd, the limits are the administrator's choice.
  if (process.env['NOTIFY_SOCKET'] === undefined) {
    lowerOomScore(logger);
    await raiseLimits(logger);
  }
  const manager = connectServiceManager(process.env, logger);
  if (flags['clean'] === true) {
    await clean(config, logger, flags);
    release();
    return;
  }
  enableAcceptors(loadNetlink().duplicateDescriptor);
  if (finishReplacement(config.dataDir)) {
    logger.warn('finished a restore or reset that was interrupted');
    config = resolveConfig(given);
  }
  if (flags['clusterReset'] === true) {
    await reset(config, logger);
    release();
    return;
  }
  if (typeof flags['moveToEtcd'] === 'string') {
    await move(config, resolve(flags['moveToEtcd']), logger);
    release();
    return;
  }
  await runNode(config, logger, manager, release);
}

/** Pods outlive a stop of balsad, but not a shutdown of the host. systemd ends them only after its services. */
async function handOverAtShutdown(node: RunningNode | undefined, manager: ServiceManager): Promise<void> {
  // More than the limits of all its steps together, of which the replicated volumes' are the longest.
  const timeoutMs = 420_000;
  if (node !== undefined && (await manager.delayShutdown(timeoutMs + stopTimeoutMs)))
    await within(timeoutMs, node.handOver());
}

/** On SIGINT or SIGTERM, stops the node, runs `cleanUp`, and exits. `cleanUp` has no timeout. */
function exitOnSignals(
  { config, logger, manager }: { readonly config: Config; readonly logger: Logger; readonly manager: ServiceManager },
  node: () => RunningNode | undefined,
  cleanUp: () => Promise<void>,
): void {
  let stopping = false;
  const stop = async (signal: string): Promise<void> => {
    if (stopping) {
      logger.warn({ signal }, 'already stopping');
      return;
    }
    stopping = true;
    manager.stopping();
    await handOverAtShutdown(node(), manager).catch((err: unknown) => logger.warn({ err }, 'cannot hand over'));
    logger.info({ signal }, wasRemoved(config.dataDir) ? 'stopping' : 'stopping; pods go on running');
    const timeout = setTimeout(() => {
      logger.error({ seconds: stopTimeoutMs / 1000 }, 'the shutdown timed out');
      process.exit(1);
    }, stopTimeoutMs).unref();
    Promise.resolve(node()?.stop()).then(
      async () => {
        clearTimeout(timeout);
        await cleanUp();
        process.exit(0);
      },
      (error: unknown) => {
        logger.error({ err: error }, 'stop failed');
        process.exit(1);
      },
    );
  };
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => void stop(signal));
}

/** Starts the node, and resolves when it is Ready. `release` gives up the run directory. */
async function runNode(config: Config, logger: Logger, manager: ServiceManager, release: () => void): Promise<void> {
  recordRun(config, logger);
  checkK3sNotes(config.k3s, (warning) => logger.warn(warning));
  if (!wasRemoved(config.dataDir)) {
    await checkOptionsAtStart(config, logger);
    writeRunRecord(config, logger);
  }
  // Every path is absolute by now. The shell's directory may be removed or unmounted later.
  process.chdir('/');
  let node: RunningNode | undefined;
  let stoppingPods: Promise<void> | undefined;
  const stopRemovedPods = (): Promise<void> => (stoppingPods ??= stopAllIfRemoved(config, logger));
  const cleanUp = (): Promise<void> => stopRemovedPods().then(release);
  // Before the start: a node may wait for hours to become Ready, and run its pods from the checkpoint meanwhile.
  exitOnSignals({ config, logger, manager }, () => node, cleanUp);
  catchUncaught(logger);
  await renewLeaseAfterSlowLoad(config, logger);

  const waited = await waitForPlausibleClock((status) => {
    logger.warn(status);
    manager.status(status);
  });
  if (waited) {
    logger.info('the clock has been set');
    manager.status('starting');
  }
  node = startFollowingAddress({
    config,
    async start(current, signal, stop) {
      const started = await startNode(current, logger, { signal, onWaiting: manager.status }, stop);
      manager.ready(`node ${config.nodeName} is Ready`);
      return started;
    },
    onFatal: failWith,
    logger,
  });
  await node.started.catch(async (error: unknown) => {
    await stopRemovedPods();
    throw error;
  });
  releaseIdleMemory(logger);
  releaseScarceMemory(logger);
  // Should a client's data ever lead to what all objects inherit, the request fails and nothing is added there.
  Object.preventExtensions(Object.prototype);
}

function failWith(error: unknown): never {
  if (error instanceof CommanderError) process.exit(error.exitCode === 0 ? 0 : 2);
  if (error instanceof ConfigError) fail(`${error.message}\nhint: balsad --help-all lists every option`);
  if (error instanceof NotConfirmedError) fail(error.message, notConfirmedExitCode);
  if (error instanceof LeftClusterError) fail(error.message, doNotRestart);
  fail(errorMessage(error));
}

run().catch(failWith);
