// The container image under a real Docker, used as docs/guide/container.md says. BALSA_TEST_ARCHIVE names an archive that is already built.
import { execFileSync } from 'node:child_process';
import { statSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import t from 'tap';
import { pod } from '../../daemon/apimachinery/testing/objects.ts';
import { eventuallySucceeds } from '../../daemon/lib/testing/eventually.ts';
import { projectRoot } from '../../scripts/lib/project-files.ts';
import { startDockerHost } from '../harness/docker-host.ts';
import { eventually, requireRoot } from '../harness/test-node.ts';
import { claim } from '../harness/volumes.ts';
import { buildArchive } from './build-archive.ts';

const timeout = 30 * 60_000;
const waitMs = 300_000;
t.setTimeout(3 * timeout);
requireRoot();

const host = await startDockerHost('10.79.8');
t.teardown(() => host.destroy());
const docker = (...args) => host.run('docker', ...args);
const kubectl = (...args) => host.run('kubectl', '--request-timeout=30s', ...args);
const compose = (...args) => host.run('docker-compose', '--project-directory', host.directory, ...args);
const inspect = (name, field) => docker('inspect', `--format={{${field}}}`, name);
const inPod = (name, script) =>
  eventuallySucceeds(`${name}: ${script}`, () => kubectl('exec', name, '--', 'sh', '-ec', script), waitMs);
const addressOf = (name) => inspect(name, 'range .NetworkSettings.Networks}}{{.IPAddress}}{{end');
const isReady = (name) =>
  eventuallySucceeds(`${name} is Ready`, () => docker('exec', name, 'balsa-ready'), waitMs, 500);

const image = 'balsa.local/balsa';
const demo = (name, fields = {}) => pod(name, { image: 'balsa.local/demo:v1', ...fields }, { labels: { app: name } });
const service = (name) => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name },
  spec: { selector: { app: name }, ports: [{ port: 80, targetPort: 8080 }] },
});

async function apply(...items) {
  const file = join(host.directory, 'objects.json');
  writeFileSync(file, JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  await eventually('the default ServiceAccount', () => kubectl('get', 'serviceaccount', 'default'), waitMs);
  await kubectl('apply', '-f', file);
}

async function connect(container) {
  await docker('cp', `${container}:/var/lib/balsa/admin.kubeconfig`, host.directory);
  await kubectl('config', 'set-cluster', 'balsa', '--server=https://127.0.0.1:6443');
}

const idling = ['--no-healthcheck', '--entrypoint=sleep', image, 'infinity'];
/** Runs a container that takes an address which a stopped node had. */
const takeAddress = (name, network) => docker('run', '-d', `--name=${name}`, `--network=${network}`, ...idling);

const archive =
  process.env['BALSA_TEST_ARCHIVE'] ??
  (await buildArchive(process.arch === 'arm64' ? 'arm64' : 'amd64', host.directory));
const build = ['--import=tsx', 'scripts/container-image/main.ts', archive, '--out', host.directory];
const file = execFileSync(process.execPath, build, { cwd: projectRoot, encoding: 'utf8' }).trim();
await docker('load', '--input', file);
const megabytes = (bytes) => `${Math.round(Number(bytes) / 1e6)} MB`;
t.comment(`Docker ${await docker('version', '--format={{.Server.Version}}')}`);
t.comment(`the image: ${megabytes(statSync(file).size)}, unpacked ${megabytes(await inspect(image, '.Size'))}`);

await t.test('a wrong start is explained', { timeout }, async (t) => {
  const run = (...args) => host.try('docker', 'run', '--rm', ...args);
  t.match(await run(image), { code: 1, stderr: /docker run --privileged/ });
  t.match(await run(image, '--version'), { code: 0, stdout: /^\d+\.\d+/ });
  t.match(await run('--privileged', '--env=STOP_TIMEOUT=1m', image), { code: 1, stderr: /STOP_TIMEOUT=1m: give/ });
  t.match(await run('--privileged', image, '--no-such-flag'), { code: 2, stderr: /unknown option/ });
});

await t.test('one node', { timeout }, async (t) => {
  t.teardown(() => host.try('docker', 'rm', '--force', '--volumes', 'balsa', 'squatter'));
  const flags = ['-d', '--name=balsa', '--hostname=balsa', '--privileged', '-v=balsa:/var/lib/balsa'];
  const run = () => docker('run', ...flags, '-p=127.0.0.1:6443:6443', '-p=127.0.0.1:8080:80', image);
  const began = Date.now();
  await run();
  await eventually('the node', async () => /is Ready after/.test(await docker('logs', 'balsa')), waitMs, 100);
  t.comment(`Ready ${((Date.now() - began) / 1000).toFixed(1)} s after docker run, at a load of ${loadavg()[0]}`);
  await isReady('balsa');
  await connect('balsa');
  t.match(await kubectl('get', 'nodes'), /^balsa +Ready/m);

  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  const volumeMounts = [{ name: 'data', mountPath: '/data' }];
  const backend = { service: { name: 'web', port: { number: 80 } } };
  await apply(
    claim('data'),
    demo('web', {
      container: { ports: [{ containerPort: 8080, hostPort: 8081 }], resources: { limits: { memory: '32Mi' } } },
    }),
    service('web'),
    {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'Ingress',
      metadata: { name: 'web' },
      spec: { defaultBackend: backend },
    },
    demo('writer', {
      volumes,
      container: {
        volumeMounts,
        command: ['sh', '-c', 'trap "echo stopped >>/data/log; exit" TERM; sleep 9999 & wait'],
      },
    }),
    demo('driver', {
      volumes: [{ name: 'kubelet', hostPath: { path: '/var/lib/kubelet' } }],
      container: {
        securityContext: { privileged: true },
        volumeMounts: [{ name: 'kubelet', mountPath: '/kubelet', mountPropagation: 'Bidirectional' }],
      },
    }),
  );
  const fetch = (url) => eventuallySucceeds(url, () => host.run('curl', '-sSf', '--noproxy', '*', '-m5', url), waitMs);
  t.match(await inPod('writer', 'timeout 5 wget -qO- http://web'), /hello from web/, 'a Service');
  t.match(await fetch('http://127.0.0.1:8080'), /hello from web/, 'an Ingress');
  t.match(await fetch(`http://${await addressOf('balsa')}:8081`), /hello from web/, 'a host port');
  t.match(await inPod('driver', 'ls /kubelet'), /pods/, 'mount propagation');
  const limit = 'cd /sys/fs/cgroup; cat memory.max 2>/dev/null || cat memory/memory.limit_in_bytes';
  t.equal(Number(await inPod('web', limit)), 32 << 20);
  await inPod('writer', 'echo written >/data/log');
  const machineId = await kubectl('get', 'node', 'balsa', '-o=jsonpath={.status.nodeInfo.machineID}');
  t.match(machineId, /^[0-9a-f]{32}$/);

  const before = await addressOf('balsa');
  const stopping = Date.now();
  await docker('stop', 'balsa');
  t.comment(`stopped after ${((Date.now() - stopping) / 1000).toFixed(1)} s, at a load of ${loadavg()[0]}`);
  t.equal(await inspect('balsa', '.State.ExitCode'), '0', 'docker stop kills nothing');
  await takeAddress('squatter', 'bridge');
  await docker('restart', 'balsa');
  const after = await addressOf('balsa');
  t.not(after, before);
  t.equal(await inPod('writer', 'cat /data/log'), 'written\nstopped', 'the pod had its signal, and has its volume');
  t.match(await inPod('writer', 'timeout 5 wget -qO- http://web'), /hello from web/);
  t.match(await kubectl('get', 'node', 'balsa', '-o=jsonpath={.status}'), new RegExp(`"${after}".*${machineId}`));

  await apply(demo('deaf', { container: { command: ['sleep', '9999'] } }));
  await inPod('deaf', 'true');
  await docker('stop', 'balsa');
  t.equal(await inspect('balsa', '.State.ExitCode'), '0', 'a pod that ignores its signal does not hold up the stop');
  t.match((await host.try('docker', 'logs', 'balsa')).stderr, /not all pods have stopped in order/);
  await docker('rm', 'balsa');
  await run();
  t.match(
    await inPod('writer', 'timeout 5 wget -qO- http://web; cat /data/log'),
    /hello.*\nwritten/,
    'a new container',
  );
});

await t.test('a server and two agents from the Compose file', { timeout }, async (t) => {
  t.teardown(() => compose('down', '--volumes', '--timeout=0'));
  const began = Date.now();
  await compose('up', '--wait');
  t.comment(`three nodes healthy after ${((Date.now() - began) / 1000).toFixed(1)} s, at a load of ${loadavg()[0]}`);
  await connect('balsa-server-1');
  t.match(await kubectl('get', 'nodes', '--no-headers'), /^agent-1 +Ready.*\nagent-2 +Ready.*\nserver +Ready/);
  await apply(demo('far', { nodeName: 'agent-2' }), service('far'), demo('near', { nodeName: 'agent-1' }));
  await apply(demo('inheriting', { nodeName: 'agent-1', dnsPolicy: 'Default' }));
  t.match(await inPod('near', 'timeout 5 wget -qO- http://far'), /hello from far/);
  t.match(await docker('exec', 'balsa-agent-1-1', 'cat', '/etc/resolv.conf'), /127\.0\.0\.11/);
  const before = await addressOf('balsa-server-1');
  for (const name of ['near', 'inheriting'])
    t.match(await inPod(name, 'nslookup -type=a server.'), before, `${name} resolves a name that only Docker knows`);

  await compose('stop');
  for (const name of ['server', 'agent-1', 'agent-2'])
    t.equal(await inspect(`balsa-${name}-1`, '.State.ExitCode'), '0');
  await takeAddress('squatter', 'balsa_default');
  // The agents come first, so that every node has another address, and one agent has the other's or the server's.
  await compose('start', 'agent-2');
  await compose('start', 'agent-1');
  await compose('up', '--wait');
  t.not(await addressOf('balsa-server-1'), before);
  t.match(await inPod('near', 'timeout 5 wget -qO- http://far'), /hello from far/, 'with new addresses');
  await docker('rm', '--force', '--volumes', 'squatter');
});
