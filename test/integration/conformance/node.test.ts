// What needs real containers and kernel rules. The test is a host behind the node, and reaches pods and Services through it.
import { execFileSync, spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import t from 'tap';
import { request } from 'undici';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { createTestNode, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';
import { conditionOf, type Json, Rest } from './rest.ts';

const image = 'balsa.local/demo:v1';
const shell = (name: string, script: string, more = {}) => ({ name, image, command: ['sh', '-c', script], ...more });
const idle = 'exec sleep 3600';

function routeThrough({ name }: TestNode): void {
  for (const command of [
    `link add test type veth peer name test netns ${name}`,
    `-n ${name} address add 10.78.0.1/30 dev test`,
    `-n ${name} link set test up`,
    'address add 10.78.0.2/30 dev test',
    'link set test up',
    'route add default via 10.78.0.1',
  ])
    execFileSync('ip', command.split(' '));
}

/** A pod that runs echo-server.mjs on the host's Node.js. */
function echoPod(app: string, hostIP: string, protocol: string): Json {
  const script = join(import.meta.dirname, 'echo-server.mjs');
  const paths = [...new Set(['/usr', '/lib', '/lib64', dirname(dirname(process.execPath)), script])].filter(existsSync);
  const probe = { periodSeconds: 1, timeoutSeconds: 60 };
  const container = {
    name: 'echo',
    image,
    command: [process.execPath, script],
    ports: [{ containerPort: 8080, hostPort: 5400, hostIP, protocol }],
    volumeMounts: paths.map((mountPath, index) => ({ name: `host-${index}`, mountPath, readOnly: true })),
    startupProbe: { ...probe, tcpSocket: { port: 8080 }, failureThreshold: 600 },
    livenessProbe: { ...probe, grpc: { port: 9090 }, failureThreshold: 1 },
  };
  const volumes = paths.map((path, index) => ({ name: `host-${index}`, hostPath: { path } }));
  return { metadata: { labels: { app } }, spec: { containers: [container], volumes } };
}

async function askTcp(address: string, port: number): Promise<Json> {
  return (await request(`http://${address}:${port}`, { reset: true, signal: AbortSignal.timeout(1000) })).body.json();
}

async function askUdp(address: string, port: number): Promise<Json> {
  await using socket = createSocket('udp4');
  socket.send('?', port, address);
  return { pod: String((await once(socket, 'message', { signal: AbortSignal.timeout(1000) }))[0]) };
}

const answerOf = (ask: typeof askTcp, address: string, port: number) =>
  eventually(`${ask.name} ${address}:${port}`, () => ask(address, port));

/** Thousandths of a CPU, and mebibytes. */
const amounts = (cpu?: number, memory?: number) => ({
  ...(cpu && { cpu: `${cpu}m` }),
  ...(memory && { memory: `${memory}Mi` }),
});
const guaranteed = (cpu: number, memory: number) => ({ requests: amounts(cpu, memory), limits: amounts(cpu, memory) });
const printLimits =
  'cd /sys/fs/cgroup; cat memory.max cpu.max 2>/dev/null || cat memory/memory.limit_in_bytes cpu/cpu.cfs_quota_us';

/** The CPU limit of a pod's own cgroup, in thousandths. */
function podCpuLimit({ metadata }: Json): number {
  const pattern = `.*pod${metadata.uid.replaceAll('-', '.')}[^/]*/cpu.(max|cfs_quota_us)`;
  const { stdout } = spawnSync('find', ['/sys/fs/cgroup', '-regextype', 'egrep', '-regex', pattern, '-print', '-quit']);
  return Number.parseInt(readFileSync(String(stdout).trim(), 'utf8'), 10) / 100;
}

requireRoot();
if (inPrivateNetwork(t, import.meta.url)) {
  const node = createTestNode(t, '--trusted-cidrs=10.78.0.2');
  const { address } = node.namespace;
  routeThrough(node);
  await node.start();
  const rest = Rest.connect(node.kubeconfig, `https://${address}:6443`);
  t.teardown(() => rest.http.close());
  await rest.waitFor('serviceaccounts/default', Boolean);
  t.jobs = 4;

  const start = async (name: string, pod: Json) => {
    await rest.create('pods', name, pod);
    return (await rest.waitFor(`pods/${name}`, 'Ready')).status.podIP;
  };
  const runToEnd = async (name: string, spec: object) => {
    await rest.create('pods', name, { spec: { restartPolicy: 'Never', ...spec } });
    await rest.waitFor(`pods/${name}`, ({ status }) => status.phase === 'Succeeded');
  };
  const logOf = async (pod: string, container: string) =>
    String(await rest.waitFor(`pods/${pod}/log?container=${container}`, Boolean)).trim();
  const [ipA, ipB] = await Promise.all([
    start('a', echoPod('a', '127.0.0.1', 'TCP')),
    start('b', echoPod('b', address, 'TCP')),
    start('c', echoPod('c', address, 'UDP')),
  ]);

  const startSized = (name: string, sizes: Json[]) =>
    start(name, { spec: { containers: sizes.map((resources, index) => shell(`c${index}`, idle, { resources })) } });
  const resize = (name: string, sizes: Json[]) =>
    rest.patch(
      `pods/${name}/resize`,
      { spec: { containers: sizes.map((resources, index) => ({ name: `c${index}`, resources })) } },
      'strategic-merge',
    );
  const expectSizes = async (t, name: string, sizes: Json[]) => {
    const { status } = await rest.waitFor(
      `pods/${name}`,
      ({ status }) =>
        isDeepStrictEqual(
          status.containerStatuses.map(({ resources }) => resources),
          sizes,
        ) && !status.conditions.some(({ type }) => type.startsWith('PodResize')),
    );
    for (const [index, { limits }] of sizes.entries()) {
      t.equal(status.containerStatuses[index].restartCount, 0);
      if (limits === undefined) continue;
      const [bytes, quotaUs] = (
        await node.kubectl(['exec', name, '-c', `c${index}`, '--', 'sh', '-c', printLimits])
      ).split(/\s/);
      t.has(amounts(Number(quotaUs) / 100, Number(bytes) / 2 ** 20), limits, `the cgroup of c${index}`);
    }
  };

  t.test('a Guaranteed pod grows, shrinks and shifts resources in place, by patch and by replacement', async (t) => {
    await startSized('guaranteed', [guaranteed(100, 40), guaranteed(200, 50), guaranteed(200, 60)]);
    for (const sizes of [
      [guaranteed(150, 50), guaranteed(250, 60), guaranteed(150, 50)],
      [guaranteed(200, 55), guaranteed(150, 40), guaranteed(100, 40)],
      [guaranteed(250, 55), guaranteed(100, 50), guaranteed(150, 50)],
    ]) {
      await resize('guaranteed', sizes);
      await expectSizes(t, 'guaranteed', sizes);
    }
    const { spec } = await rest.update('pods/guaranteed/resize', ({ spec }) =>
      Object.assign(spec.containers[0], { resources: guaranteed(120, 45) }),
    );
    await expectSizes(t, 'guaranteed', [guaranteed(120, 45), guaranteed(100, 50), guaranteed(150, 50)]);
    t.same((await rest.get('pods/guaranteed/resize')).spec, spec);
    t.equal(podCpuLimit(await rest.get('pods/guaranteed')), 370);
  });

  t.test(
    "a resize by restart is complete when the container has restarted and the pod's cgroup has shrunk",
    async (t) => {
      const resizePolicy = [{ resourceName: 'cpu', restartPolicy: 'RestartContainer' }];
      const containers = [shell('c0', idle, { resizePolicy, resources: guaranteed(400, 50) })];
      await start('restarted', { spec: { terminationGracePeriodSeconds: 1, containers } });
      await resize('restarted', [guaranteed(200, 50)]);
      const pod = await rest.waitFor(
        'pods/restarted',
        (pod) => pod.status.observedGeneration === 2 && !conditionOf(pod, 'PodResizeInProgress'),
      );
      t.equal(pod.status.containerStatuses[0].restartCount, 1);
      t.equal(podCpuLimit(pod), 200);
    },
  );

  t.test(
    'a Burstable pod gains requests and limits in place, and reports a change too small for the kernel',
    async (t) => {
      const requests = amounts(20, 20);
      await startSized('burstable', [
        { requests: amounts(2) },
        {},
        { requests },
        { requests, limits: amounts(200, 60) },
      ]);
      const others = [
        { requests },
        { requests, limits: amounts(200, 50) },
        { requests: amounts(30, 10), limits: amounts(150, 70) },
      ];
      for (const cpu of [2, 1]) {
        const sizes = [{ requests: amounts(cpu) }, ...others];
        await resize('burstable', sizes);
        await expectSizes(t, 'burstable', sizes);
      }
    },
  );

  t.test('a Service has TCP and UDP on one port, and loses either', async (t) => {
    const [tcp, udp] = ['TCP', 'UDP'].map((protocol) => ({
      name: protocol.toLowerCase(),
      protocol,
      port: 80,
      targetPort: 8080,
    }));
    const { clusterIP } = (
      await rest.create('services', 'both', { spec: { selector: { app: 'a' }, ports: [tcp, udp] } })
    ).spec;
    for (const ask of [askTcp, askUdp]) t.has(await answerOf(ask, clusterIP, 80), { pod: 'a' });
    for (const [port, kept, lost] of [
      [tcp, askTcp, askUdp],
      [udp, askUdp, askTcp],
    ]) {
      await rest.patch('services/both', { spec: { ports: [port] } });
      await eventually(`${lost.name} fails`, () =>
        lost(clusterIP, 80).then(
          () => false,
          () => true,
        ),
      );
      t.has(await answerOf(kept, clusterIP, 80), { pod: 'a' });
    }
  });

  t.test("a Service's ports come from separate EndpointSlices, of one pod or of two", async (t) => {
    for (const [pod, ip] of [
      ['a', ipA],
      ['b', ipB],
    ]) {
      const service = `sliced-${pod}`;
      const { spec } = await rest.create('services', service, {
        spec: {
          ports: [
            { name: 'one', port: 1 },
            { name: 'two', port: 2 },
          ],
        },
      });
      for (const [name, port, target] of [
        ['one', 8080, ipA],
        ['two', 8081, ip],
      ])
        await rest.create('endpointslices', `${service}-${name}`, {
          metadata: { labels: { 'kubernetes.io/service-name': service } },
          addressType: 'IPv4',
          endpoints: [{ addresses: [target] }],
          ports: [{ name, port }],
        });
      t.has(await answerOf(askTcp, spec.clusterIP, 1), { pod: 'a', port: 8080 });
      t.has(await answerOf(askTcp, spec.clusterIP, 2), { pod, port: 8081 });
    }
  });

  t.test('pods share a host port if the address or the protocol differs', async (t) => {
    t.has(
      JSON.parse(
        await node.namespace.exec(['curl', '-sS', '--noproxy', '*', '--interface', address, 'http://127.0.0.1:5400']),
      ),
      { pod: 'a' },
    );
    t.has(await answerOf(askTcp, address, 5400), { pod: 'b' });
    t.has(await answerOf(askUdp, address, 5400), { pod: 'c' });
  });

  t.test('the API proxies every method to a pod and to a Service, with and without a path', async (t) => {
    await rest.create('services', 'proxied', {
      spec: { selector: { app: 'b' }, ports: [{ port: 80, targetPort: 8080 }] },
    });
    await rest.waitFor('services/proxied/proxy/', Boolean);
    for (const proxy of ['pods/b/proxy', 'services/proxied/proxy'].map((target) => rest.path(target)))
      for (const method of ['GET', 'HEAD', 'DELETE', 'OPTIONS', 'PATCH', 'POST', 'PUT']) {
        const echoed = (url: string) => ({ code: 200, ...(method !== 'HEAD' && { body: { pod: 'b', method, url } }) });
        t.has(await rest.http.send(method, `${proxy}/some/path`), echoed('/some/path'), `${method} ${proxy}/some/path`);
        t.has(
          await rest.http.send(method, `${proxy}?a=b`),
          ['GET', 'HEAD'].includes(method) ? { code: 301 } : echoed('/?a=b'),
          `${method} ${proxy}`,
        );
      }
  });

  t.test('the Service kubernetes has the API server in its Endpoints and its EndpointSlice', async (t) => {
    const ports = [{ name: 'https', port: 6443 }];
    t.has((await rest.get('endpoints/kubernetes')).subsets, [{ addresses: [{ ip: address }], ports }]);
    const { items } = await rest.get('endpointslices?labelSelector=kubernetes.io/service-name=kubernetes');
    t.has(items, [{ endpoints: [{ addresses: [address] }], ports }]);
  });

  t.test('a gRPC liveness probe restarts only the container that does not answer', async (t) => {
    const livenessProbe = { grpc: { port: 9090 }, periodSeconds: 1, failureThreshold: 1 };
    await rest.create('pods', 'mute', {
      spec: { terminationGracePeriodSeconds: 1, containers: [shell('app', idle, { livenessProbe })] },
    });
    await rest.waitFor('pods/mute', ({ status }) => status.containerStatuses[0].restartCount > 0);
    await eventually('three health checks', async () => (await askTcp(ipA, 8080)).healthChecks >= 3);
    t.equal((await rest.get('pods/a')).status.containerStatuses[0].restartCount, 0);
  });

  t.test('variables take any printable prefix, and the addresses of the host', async (t) => {
    await rest.create('configmaps', 'plain', { data: { 'a-1': 'open' } });
    await rest.create('secrets', 'hidden', { stringData: { 'b.2': 'shut' } });
    const prefixes = ['', '9', '$_-.', '!@#%^&*() ~'];
    const envFrom = prefixes.flatMap((prefix) => [
      { prefix, configMapRef: { name: 'plain' } },
      { prefix, secretRef: { name: 'hidden' } },
    ]);
    const env = [{ name: 'HOSTS', valueFrom: { fieldRef: { fieldPath: 'status.hostIPs' } } }];
    await runToEnd('env', { containers: [{ name: 'app', image, command: ['env'], env, envFrom }] });
    const lines = (await logOf('env', 'app')).split('\n');
    for (const line of [
      `HOSTS=${address}`,
      ...prefixes.flatMap((prefix) => [`${prefix}a-1=open`, `${prefix}b.2=shut`]),
    ])
      t.ok(lines.includes(line), line);
  });

  t.test('a safe sysctl is set, and malformed names are refused', async (t) => {
    const run = (...names: string[]) =>
      runToEnd('sysctl', {
        securityContext: { sysctls: names.map((name) => ({ name, value: '1' })) },
        containers: [shell('app', 'sysctl kernel.shm_rmid_forced')],
      });
    const { message } = await run('open-', 'kernel.shmmax', 'well-formed', 'dots..').catch((error) => error);
    t.same(message.match(/Invalid value: ".*?"/g), ['Invalid value: "open-"', 'Invalid value: "dots.."']);
    await run('kernel.shm_rmid_forced');
    t.equal(await logOf('sysctl', 'app'), 'kernel.shm_rmid_forced = 1');
  });

  t.test('ephemeral containers start in a running pod, by patch and by replacement', async (t) => {
    const debug = (name: string) => shell(name, `echo ${name} in $(hostname); ${idle}`, { stdin: true, tty: true });
    await rest.patch(
      'pods/c/ephemeralcontainers',
      { spec: { ephemeralContainers: [debug('first')] } },
      'strategic-merge',
    );
    t.equal(await logOf('c', 'first'), 'first in c');
    await rest.update('pods/c/ephemeralcontainers', ({ spec }) => spec.ephemeralContainers.push(debug('second')));
    t.equal(await logOf('c', 'second'), 'second in c');
    await rest.waitFor(
      'pods/c',
      ({ status }) => status.ephemeralContainerStatuses.filter(({ state }) => state.running).length === 2,
    );
  });
}
