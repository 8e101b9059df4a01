import t from 'tap';
import { configFromArguments } from '../config/config.ts';
import { nodeComponents } from './components.ts';
import { rowsToRestartFor, settingReaders } from './setting-readers.ts';

const config = configFromArguments(['--node-ip=192.0.2.1']);

t.test('no listed setting restarts the API, the kubelet, Helm or the operations on volumes', async (t) => {
  const restarted = new Set(rowsToRestartFor(Object.keys(settingReaders), config, config));
  t.strictSame([...restarted.difference(new Set(Object.keys(nodeComponents)))], [], 'each reader is a row');

  for (const [name, { needs = [] }] of Object.entries(nodeComponents))
    if (needs.some((need) => restarted.has(need))) restarted.add(name);
  t.ok(restarted.has('notifications'));
  t.strictSame([...restarted.intersection(new Set(['api', 'kubelet', 'helm', 'volume-operations']))], []);
});

t.test('any other change restarts all rows that use settings', async (t) => {
  t.equal(rowsToRestartFor(['notifyUrl', 'requestTimeout'], config, config), undefined);
  t.equal(rowsToRestartFor(['historyRetention'], config, { ...config, historyRetention: 0 }), undefined);
});
