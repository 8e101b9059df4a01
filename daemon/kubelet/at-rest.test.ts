import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { mock } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { configmaps, persistentvolumeclaims, persistentvolumes, pods } from '../apimachinery/types/resources.ts';
import { until } from '../lib/testing/eventually.ts';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { startHollowNode } from './testing/hollow-node.ts';

const [namespaces, rootCa] = [['default', 'a', 'b'], 'kube-root-ca.crt'];

/** Puts the global timers and `performance.now` on one clock. */
function takeOverTimers(): ManualClock {
  const clock = new ManualClock(Math.ceil(performance.now()));
  const start = (repeats: boolean) => (callback: () => void, ms: number) => {
    const timer = { unref: () => timer, cancel: () => {} };
    const arm = () => {
      timer.cancel = clock.after(ms, () => {
        if (repeats) arm();
        callback();
      });
    };
    arm();
    return timer;
  };
  const clearReal = clearTimeout;
  const clear = (timer) => (timer?.cancel ? timer.cancel() : clearReal(timer));
  const timers = { setTimeout: start(false), setInterval: start(true), clearTimeout: clear, clearInterval: clear };
  for (const [name, fake] of Object.entries(timers)) mock.method(globalThis, name, fake);
  mock.method(performance, 'now', () => clock.now());
  return clock;
}

t.test('a kubelet at rest sends only its Lease, and volumes follow their sources', async (t) => {
  const clock = takeOverTimers();
  const { client, runtime, dataDir } = await startHollowNode(t);
  t.teardown(() => mock.reset());
  const requests: string[] = [];
  client.react(({ verb, resource, key }) => void requests.push(`${verb} ${resource} ${key}`));

  const setCa = (text: string) =>
    namespaces.map((namespace) => client.seed(configmaps, { metadata: { namespace, name: rootCa }, data: { text } }));
  const set = (text: string) =>
    client.seed(configmaps, { metadata: { namespace: 'default', name: 'settings' }, data: { text } });
  setCa('old');
  set('old');
  client.seed(persistentvolumes, { metadata: { name: 'disk' }, spec: { hostPath: { path: dataDir } } });
  const metadata = { namespace: 'default', name: 'data' };
  client.seed(persistentvolumeclaims, { metadata, spec: { volumeName: 'disk' }, status: { phase: 'Bound' } });
  const own = [
    { name: 'settings', configMap: { name: 'settings' } },
    { name: 'absent', secret: { secretName: 'absent', optional: true } },
    { name: 'data', persistentVolumeClaim: { claimName: 'data' } },
  ];
  for (const namespace of namespaces) {
    const volumes = [{ name: 'ca', configMap: { name: rootCa } }, ...(namespace === 'default' ? own : [])];
    const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/${name}` }));
    const containers = [{ name: 'c', image: 'app:v1', volumeMounts }];
    client.seed(pods, { metadata: { namespace, name: 'p' }, spec: { nodeName: 'n1', volumes, containers } });
    await until(async () => (await client.get(pods, { namespace, name: 'p' })).status?.phase === 'Running');
  }
  const texts = (mountPath: string) =>
    [...runtime.containers.values()]
      .flatMap(({ config }) => config.mounts.filter(({ containerPath }) => containerPath === mountPath))
      .map(({ hostPath }) => readFileSync(join(hostPath, 'text'), 'utf8'));
  await client.settle();
  const watches = requests.filter((request) => request.startsWith('watch configmaps'));
  t.equal(watches.length, 2, 'one CA stands for those of all namespaces');

  // The clock stands still.
  set('new');
  await until(() => texts('/settings')[0] === 'new');
  setCa('new');
  await until(() => texts('/ca').join() === 'new,new,new');

  requests.length = 0;
  for (let seconds = 0; seconds < 130; seconds += 5) {
    clock.advance(5000);
    await delay(5);
  }
  // The Node's status follows the room on a shared disk, and a file system call that the clock outruns causes an event.
  const checked = requests.filter((request) => !/^(patch nodes|\w+ events) /.test(request));
  t.same([...new Set(checked)], ['patch leases kube-node-lease/n1']);
});
