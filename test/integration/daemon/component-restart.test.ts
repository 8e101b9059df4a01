import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import t from 'tap';
import { builtPrograms, createTestNodesOf, eventually, requireRoot } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(300_000);

/** Leaves stalled connections on each TCP port of balsad's, until the test ends. */
async function stallClients(t, node) {
  const addresses = (await node.namespace.exec(['ss', '-Hltnp']))
    .split('\n')
    .filter((line) => line.includes(`pid=${node.pid},`))
    .map((line) => line.split(/\s+/)[3].replace(/^(\*|0\.0\.0\.0|\[::\]):/, '127.0.0.1:'));
  t.match(addresses.join(), ':10250');
  const script = join(import.meta.dirname, 'stalled-clients.mjs');
  const clients = spawn(...node.namespace.enter([process.execPath, script, node.kubeconfig, ...addresses]), {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  t.teardown(() => clients.kill());
  t.equal(String(await Promise.race([once(clients.stdout, 'data'), once(clients, 'exit')])), 'stalled\n');
}

await t.test('a component that throws in a listener is restarted, and the rest go on', async (t) => {
  const [program, ...args] = builtPrograms.balsad;
  const sourceFile = join(t.testdir({ source: '' }), 'source');
  const thrower = new URL(`./throw-in-callback.mjs?source=${sourceFile}`, import.meta.url);
  const balsad = [program!, `--import=${thrower}`, ...args];
  const node = createTestNodesOf(t, { ...builtPrograms, balsad }, 1)[0]!;
  await node.start();
  const lookUp = () =>
    node.namespace.exec(['busybox', 'nslookup', '-type=a', 'kubernetes.default.svc.cluster.local', '10.96.0.10']);
  const logged = (pattern: RegExp) => readFileSync(node.log, 'utf8').match(pattern)?.length ?? 0;
  await eventually('the DNS answers', lookUp);

  process.kill(node.pid, 'SIGUSR2');
  await eventually("the timer's error is logged", async () => logged(/nobody owns this timer.*"uncaught error"/g) > 0);
  const health = () => node.namespace.exec(['curl', '-fsS', '--max-time', '5', 'http://127.0.0.1:10256/livez']);
  t.match(await eventually('the proxy answers again', health), 'lastUpdated');
  await eventually('the restart is logged', async () => logged(/"component":"proxy".*the component runs again/g) === 1);
  t.equal(logged(/"component":"proxy".*TypeError.*will be restarted/g), 1);
  t.equal(logged(/will be restarted/g), 1, 'no other component is');
  t.match(await node.kubectl(['get', 'nodes']), / Ready /);

  const components = async () => JSON.parse((await node.balsactl('status', '-o', 'json')).stdout).components;
  // The last three take others with them.
  for (const [name, source = name] of [
    ['scheduler'],
    ['controllers'],
    ['kubelet', 'kubelet/pods'],
    ['dns'],
    ['control'],
    ['join'],
    ['snapshots'],
    ['api/listener'],
    ['api', 'api/registry'],
  ]) {
    writeFileSync(sourceFile, source);
    process.kill(node.pid, 'SIGUSR2');
    const restarted = await eventually(`${name} has restarted and all components run`, async () => {
      const all = await components();
      return all.every(({ state }) => state === 'running') && all.find((one) => one.name === name && one.restarts > 0);
    });
    t.match(restarted, { restarts: 1, message: `thrown in ${source}` }, name);
  }
  t.equal(logged(/will be restarted/g), 10, 'nothing else has failed');
  t.match(
    (await node.balsactl('status')).stdout,
    /^Components: (\d+) of \1 running\n.*\n(.*\n)*\S+ +kubelet +running +1 +thrown in/m,
  );
  t.match(await node.kubectl(['get', '--raw', '/readyz?verbose']), '[+]components ok');
  await node.kubectl(['create', 'deployment', 'web', '--image=balsa.local/demo:v1']);
  await node.kubectl(['rollout', 'status', 'deployment/web', '--timeout=120s']);
  t.match(await eventually('the DNS answers at the end', lookUp), /10\.96\.0\.1\b/);

  await t.test('stalled clients hold up neither a change of settings nor the shutdown', async (t) => {
    await stallClients(t, node);
    const { code, stderr } = await node.balsactl('config', 'set', 'request-timeout=50s');
    t.strictSame({ code, stderr }, { code: 0, stderr: '' });
    await eventually('all components run', async () => (await components()).every(({ state }) => state === 'running'));
    await stallClients(t, node);
    t.equal(await node.stop(), 0);
  });
});
