import { syncBuiltinESMExports } from 'node:module';
import { PerformanceObserver } from 'node:perf_hooks';
import { mock } from 'node:test';
import v8 from 'node:v8';
import t from 'tap';
import { resolveConfig } from '../config/config.ts';
import { givenOptions } from '../config/sources.ts';
import { writeMembership } from '../data-directory/membership-file.ts';
import { createLogger } from '../lib/logger.ts';
import { metrics } from '../lib/metrics/metrics.ts';
import { collectProcessMetrics } from '../lib/metrics/process-metrics.ts';
import { hasTuningFlags } from '../lib/v8/v8-flags.ts';
import { nodeComponents } from './components.ts';
import { startNode } from './node.ts';

t.test('the young generation is sized by the role that a node joined with, not by its flags', async (t) => {
  for (const name of Object.keys(nodeComponents)) delete nodeComponents[name];
  const setFlags = mock.method(v8, 'setFlagsFromString', () => {});
  syncBuiltinESMExports();
  const dataDir = t.testdir();
  const config = resolveConfig(givenOptions({ dataDir, nodeName: 'a', nodeIp: '127.0.0.1' }, {}, `${dataDir}/none`));
  // The metrics observe collections too.
  collectProcessMetrics(metrics);
  const observe = mock.method(PerformanceObserver.prototype, 'observe', () => {});
  const startAs = async (role: 'agent' | 'server') => {
    setFlags.mock.resetCalls();
    const store = role === 'server' ? { memberId: 2, clusterId: '1', members: [] } : undefined;
    writeMembership(dataDir, {
      role: [role],
      nodeName: 'a',
      nodeIp: config.nodeIp,
      settings: config,
      apiServers: [],
      store,
    });
    await (await startNode(config, createLogger('test', 'silent'))).stop();
    return { flags: setFlags.mock.calls.flatMap((call) => call.arguments), observers: observe.mock.callCount() };
  };
  t.ok(config.role.includes('server'));
  const agentFlags = [
    '--semi-space-growth-factor=1',
    ...(hasTuningFlags ? ['--invocation-count-for-maglev=10000'] : []),
  ];
  const serverFlags = hasTuningFlags ? ['--external-memory-accounted-in-global-limit'] : [];
  t.same(await startAs('agent'), { flags: agentFlags, observers: 0 });
  t.same(await startAs('server'), { flags: serverFlags, observers: 1 });
  t.same(await startAs('server'), { flags: serverFlags, observers: 1 }, 'a second start in the process adds none');
});
