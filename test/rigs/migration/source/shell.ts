/** Starts the source cluster, runs the command that follows `--` on its machine, and removes all. SIGUSR2 kills the cluster, or starts it again. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { parseArgs } from 'node:util';
import { withCleanUp } from '../../../bench/common/clean-up.ts';
import { enterOwnHost } from '../../../harness/own-host.ts';
import { SourceCluster } from './cluster.ts';
import { adminKubeconfig } from './layout.ts';
import { preparePrograms } from './programs.ts';

const { values: options, positionals: command } = parseArgs({
  options: {
    'data-dir': { type: 'string' },
    'node-args': { type: 'string' },
    'no-agent': { type: 'boolean' },
  },
  allowPositionals: true,
});
await preparePrograms();
await enterOwnHost(import.meta.url);

process.exitCode = await withCleanUp(async (scope) => {
  const source = new SourceCluster(scope, {
    dataDir: options['data-dir'],
    nodeArgs: options['node-args']?.split(' '),
    agent: !options['no-agent'],
  });
  source.testbed.host('new');
  await source.start();
  let isRunning = true;
  process.on('SIGUSR2', () => {
    isRunning = !isRunning;
    void (isRunning ? source.start() : source.killAll());
  });
  const env = {
    ...process.env,
    KUBECONFIG: adminKubeconfig,
    SOURCE_PID: `${process.pid}`,
    SOURCE_LOGS: source.host.directory,
  };
  const child = spawn(...source.host.namespace.enter(command.length > 0 ? command : ['bash']), {
    env,
    stdio: 'inherit',
  });
  return (await once(child, 'exit'))[0] ?? 1;
});
