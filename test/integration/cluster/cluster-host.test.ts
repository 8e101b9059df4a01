import { chmodSync, mkdirSync, readdirSync, readFileSync, readlinkSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { runProgramSync } from '../../../daemon/lib/run-program.ts';
import {
  builtPrograms,
  createTestNode,
  createTestNodesOf,
  eventually,
  onEtcd,
  requireRoot,
} from '../../harness/test-node.ts';

/** What a node accepts from its host and its clients: users who are not root, odd shells and file systems, and TLS versions. */
requireRoot();
t.setTimeout(600_000);
t.jobs = 1;

t.test('a user who is not root', async (t) => {
  // The capability lets that user read a checkout below /root; it allows no writes.
  const nobody = ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'];
  const reading = ['--inh-caps=+dac_read_search', '--ambient-caps=+dac_read_search'];
  const balsad = [...nobody, ...reading, ...builtPrograms.balsad];
  const node = createTestNodesOf(t, { ...builtPrograms, balsad }, 1)[0]!;
  await t.rejects(node.balsad('--role=server'), /cannot write to .*data: run balsad as root/);
  await t.rejects(node.balsad('leave'), /cannot write to .*data: run balsad as root/);
  for (const directory of [node.directory, node.dataDir]) chmodSync(directory, 0o777);
  await t.rejects(node.balsad(), /a node that runs pods needs root/);
  await t.rejects(node.balsad('--clean'), /--clean needs root/);
  t.same(readdirSync(node.directory, { recursive: true }), ['data'], 'nothing was written');
  await node.start(90_000, ['--role=server']);
  t.match(await node.kubectl(['get', 'namespaces']), /kube-system/, 'a server without pods runs');
});

t.test('TLS versions', async (t) => {
  const node = createTestNode(t);
  await node.start();
  const pki = join(node.dataDir, 'pki');
  const admin = ['--cacert', `${pki}/ca.crt`, '--cert', `${pki}/admin.crt`, '--key', `${pki}/admin.key`];
  const get = (port: number, path: string, ...flags: string[]) =>
    node.namespace.exec([
      ...['curl', '-sS', '-o', '/dev/null', '-w', '%{http_code} %{http_version}', ...admin, ...flags],
      `https://127.0.0.1:${port}${path}`,
    ]);
  const tls12 = ['--tls-max', '1.2'];
  for (const port of [6443, 6444]) {
    t.equal(await get(port, '/api/v1/secrets', ...tls12, '--http2'), '200 2');
    t.equal(await get(port, '/api/v1/secrets', ...tls12, '--http1.1'), '200 1.1');
  }
  t.equal(await get(10250, '/pods', ...tls12), '200 1.1');
  for (const port of [6443, 10250])
    await t.rejects(get(port, '/healthz', ...tls12, '--ciphers', 'ECDHE-ECDSA-AES128-SHA256'), /handshake failure/);
  for (const port of [...(onEtcd ? [] : [2379, 2380]), 6440])
    await t.rejects(get(port, '/', ...tls12), /protocol version/);

  await node.stop();
  await node.start(90_000, ['--tls-min-version=VersionTLS13']);
  for (const port of [6443, 10250]) {
    await t.rejects(get(port, '/healthz', ...tls12), /protocol version/);
    t.match(await get(port, '/healthz'), /^200/);
  }
});

t.test('balsactl works with a server that listens on one address only', async (t) => {
  const node = createTestNode(t);
  await node.start(90_000, ['--role=server', `--bind-address=${node.namespace.address}`]);
  t.match(await node.balsactl('get', 'namespaces'), { code: 0, stdout: /kube-system/ });
});

t.test('an odd shell, an open data directory on overlayfs, and drop-ins of containerd', async (t) => {
  const shell =
    'umask 077; ulimit -S -t 3000; export XDG_RUNTIME_DIR=/gone; PATH=$(echo "$PATH" | sed "s,[^:]*/sbin,.,g"); exec "$@"';
  const balsad = ['sh', '-c', shell, 'sh', ...builtPrograms.balsad];
  const node = createTestNodesOf(t, { ...builtPrograms, balsad }, 1)[0]!;
  const layers = ['lowerdir', 'upperdir', 'workdir'];
  for (const name of layers) mkdirSync(join(node.directory, name));
  const options = layers.map((name) => `${name}=${join(node.directory, name)}`).join(',');
  runProgramSync('mount', ['-t', 'overlay', '-o', options, 'overlay', node.dataDir]);
  chmodSync(node.dataDir, 0o755);

  const neverReady = t.rejects(node.start(300_000), /before it was Ready/);
  const ready = '-o=jsonpath={.status.conditions[?(@.type=="Ready")].message}';
  await eventually(
    'the remedy',
    async () => /overlayfs.*--snapshotter native/.test(await node.kubectl(['get', 'node', node.name, ready])),
    120_000,
    1000,
  );
  t.equal(statSync(node.dataDir).mode & 0o777, 0o700);
  t.equal(readlinkSync(`/proc/${node.pid}/cwd`), '/');
  t.match(readFileSync(`/proc/${node.pid}/status`, 'utf8'), /Umask:\s0022/);
  await node.stop();
  await neverReady;

  const dropIns = join(node.dataDir, 'containerd/config.toml.d');
  const cri = 'plugins."io.containerd.grpc.v1.cri"';
  const runtime = join(node.directory, 'own-runc');
  mkdirSync(dropIns);
  writeFileSync(runtime, '#!/bin/sh\necho "$*" >> "$0.log"\nexec runc "$@"\n', { mode: 0o755 });
  writeFileSync(
    join(dropIns, '10-own.toml'),
    `[${cri}.containerd.runtimes.own]\nruntime_type = "io.containerd.runc.v2"\noptions = { BinaryName = "${runtime}" }\n`,
  );
  node.configure('--snapshotter=native', '--default-runtime=own');
  await node.start();
  await node.stop();

  writeFileSync(join(dropIns, '20-bad.toml'), `[${cri}]\nstream_idle_timeout = "soon"\n`);
  await node.start();
  t.match((await node.balsactl('status')).stdout, /: 20-bad\.toml: .*soon.*last good configuration/s);
  const image = 'balsa.local/demo:v1';
  const spec = {
    volumes: [{ name: 'files', image: { reference: image } }],
    containers: [{ name: 'web', image, volumeMounts: [{ name: 'files', mountPath: '/files' }] }],
  };
  await eventually('the pod is created', () =>
    node.apply({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'web' }, spec }),
  );
  await node.kubectl(['wait', '--for=condition=Ready', 'pod/web', '--timeout=90s']);
  t.equal(await node.kubectl(['exec', 'web', '--', 'sh', '-c', 'test -d /files/bin && ulimit -t']), 'unlimited\n');
  t.match(readFileSync(`${runtime}.log`, 'utf8'), / create /, 'the default runtime is that of the good drop-in');
});
