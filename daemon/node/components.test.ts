import { existsSync } from 'node:fs';
import t from 'tap';
import { apiComponents } from '../api/server/components.ts';
import { withMembership } from '../cluster/join/membership-file.ts';
import { configFromArguments } from '../config/config.ts';
import { kubeletComponents } from '../kubelet/components/table.ts';
import { ComponentManager } from '../lib/components/manager.ts';
import { createLogger } from '../lib/logger.ts';
import { nodeComponents } from './components.ts';

const logger = createLogger('test', 'silent');

t.test('every source that a row names exists', async (t) => {
  const rows = [nodeComponents, apiComponents, kubeletComponents].flatMap((table) => Object.values(table));
  for (const source of rows.flatMap(({ sources = [] }) => sources))
    t.ok(existsSync(new URL(`../${source}`, import.meta.url)), source);
});

t.test('where components run', async (t) => {
  const watched = ['store', 'api', 'scheduler', 'agent-certificates', 'containerd', 'kubelet', 'announcer'];
  const running = (isLeader: boolean, ...flags: string[]) => {
    const config = configFromArguments(['--data-dir', t.testdirName, '--node-ip', '192.0.2.1', ...flags]);
    const manager = new ComponentManager(nodeComponents, { env: { config, node: { isLeader } }, logger });
    return watched.filter((name) => manager.status().some((row) => row.name === name));
  };
  t.same(running(true), ['store', 'api', 'scheduler', 'containerd', 'kubelet']);
  t.same(running(false, '--role', 'server'), ['store', 'api']);
  t.same(running(false, '--role', 'agent', '--join', '192.0.2.2', '--token', 'x'), [
    'agent-certificates',
    'containerd',
    'kubelet',
  ]);
  t.same(running(false, '--container-runtime-endpoint', 'unix:///run/cri.sock'), ['store', 'api', 'kubelet']);
});

t.test('a server deletes the objects of disabled parts only on its own --disable', async (t) => {
  const deletes = (...flags: string[]) => {
    const own = configFromArguments(['--data-dir', t.testdirName, '--node-ip', '192.0.2.1', ...flags]);
    const config = withMembership(own, { role: ['server'], settings: {}, disable: ['dns'] });
    const manager = new ComponentManager(nodeComponents, { env: { config, node: { isLeader: true } }, logger });
    return manager.status().some((row) => row.name === 'disabled-objects');
  };
  t.ok(deletes('--disable', 'dns'));
  t.notOk(deletes(), 'not on the list that it joined with');
});
