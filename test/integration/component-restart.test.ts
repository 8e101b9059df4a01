import { readFileSync } from 'node:fs';
import t from 'tap';
import { builtPrograms, createTestNodesOf, eventually, requireRoot } from './cluster/test-node.ts';

requireRoot();
t.setTimeout(300_000);

await t.test('a component that throws in a listener is restarted, and the rest go on', async (t) => {
  const [program, ...args] = builtPrograms.balsad;
  const balsad = [program!, `--import=${new URL('./cluster/throw-in-callback.mjs', import.meta.url)}`, ...args];
  const node = createTestNodesOf(t, { ...builtPrograms, balsad }, 1)[0]!;
  await node.start();
  const lookUp = () =>
    node.namespace.exec(['busybox', 'nslookup', '-type=a', 'kubernetes.default.svc.cluster.local', '10.96.0.10']);
  const logged = (pattern: RegExp) => readFileSync(node.log, 'utf8').match(pattern)?.length ?? 0;
  await eventually('the DNS answers', lookUp);

  process.kill(node.pid, 'SIGUSR2');
  await eventually("the timer's error is logged", async () => logged(/nobody owns this timer.*"uncaught error"/g) > 0);
  t.match(await eventually('the DNS answers again', lookUp), /10\.96\.0\.1\b/);
  await eventually('the restart is logged', async () => logged(/"component":"dns".*the component runs again/g) === 1);
  t.equal(logged(/"component":"dns".*TypeError.*will be restarted/g), 1);
  t.equal(logged(/will be restarted/g), 1, 'no other component is');
  t.match(await node.kubectl(['get', 'nodes']), / Ready /);
  t.equal(await node.stop(), 0);
});
