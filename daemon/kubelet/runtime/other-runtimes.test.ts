import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Server, type sendUnaryData } from '@grpc/grpc-js';
import { parse } from 'smol-toml';
import t, { type Test } from 'tap';
import {
  CgroupDriver,
  Container,
  ImageServiceService,
  PodSandbox,
  RuntimeServiceService,
} from '../../../proto/generated/cri/runtime/v1/api.ts';
import { configFromArguments } from '../../config/config.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { crioDropInFor } from '../../node/crio-drop-in.ts';
import { hollowHost } from '../hollow/hollow-host.ts';
import { HollowRuntime } from '../hollow/hollow-runtime.ts';
import { parseLogLine } from '../server/cri-log.ts';
import { listenGrpc } from '../testing/grpc-server.ts';
import { startHollowNode } from '../testing/hollow-node.ts';
import { settingsOf } from '../testing/settings.ts';
import { connectRuntime } from './cri.ts';
import { renderCrioDropIn } from './crio/crio-config.ts';

/** What CRI-O and cri-dockerd answer differently from containerd, on stand-ins that answer as their sources do. */
const directory = temporaryDirectory(t);
const copies = join(directory, 'copies');
writeFileSync(join(directory, 'skopeo'), `#!/bin/sh\necho "$@" >>${copies}\n`, { mode: 0o755 });
process.env['PATH'] = `${directory}:${process.env['PATH']}`;

function runtimeCalled(runtimeName: string, driver?: 'systemd' | 'cgroupfs'): HollowRuntime {
  const runtime = new HollowRuntime({ images: ['app:v1', 'data:v1'] });
  runtime.version = async () => ({ version: '0.1.0', runtimeName, runtimeVersion: '1', runtimeApiVersion: 'v1' });
  runtime.cgroupDriver = async () => driver;
  return runtime;
}

const start = (t: Test, runtime: HollowRuntime, ...flags: string[]) =>
  startHollowNode(t, {}, { host: hollowHost(runtime), settings: settingsOf('--eviction-hard=', ...flags) });

const withImageVolume = {
  volumes: [{ name: 'v', image: { reference: 'data:v1' } }],
  containers: [{ name: 'c', image: 'app:v1', volumeMounts: [{ name: 'v', mountPath: '/v', subPath: 'etc' }] }],
};
const parentIn = (runtime: HollowRuntime) => [...runtime.sandboxes.values()][0]?.config.linux?.cgroupParent;
const external = '--container-runtime-endpoint=unix:///unused';

t.test('CRI-O gets the built-in images, slices, and image volumes to mount', async (t) => {
  const runtime = runtimeCalled('cri-o', 'systemd');
  const node = await start(t, runtime);
  t.match(readFileSync(copies, 'utf8'), /copy docker-archive:\S+demo:v1 containers-storage:balsa.local\/demo:v1$/m);
  await node.create('p', withImageVolume);
  await node.inPhase('p', 'Running');
  t.match(parentIn(runtime), /^kubepods-besteffort-pod\w+\.slice$/);
  const { hostPath, image, imageSubPath, readonly } = [...runtime.containers.values()][0]!.config.mounts[0]!;
  t.same([hostPath, image?.image, imageSubPath, readonly], ['', runtime.images.get('data:v1')?.id, 'etc', true]);
});

t.test('a pod gets its AppArmor profile, and a privileged debugging container', async (t) => {
  const node = await startHollowNode(t);
  const securityContext = { appArmorProfile: { type: 'Unconfined' } };
  const { config } = await node.run('p', { securityContext });
  t.equal(config.linux?.securityContext?.apparmorProfile, 'unconfined');
  const ephemeralContainers = [{ name: 'debug', image: 'app:v1', securityContext: { privileged: true } }];
  await node.patch('p', { spec: { ephemeralContainers } });
  await node.until('p', ({ status }) => status?.ephemeralContainerStatuses?.[0]?.state?.running);
});

t.test('Docker has no image volumes, and the pod is told', async (t) => {
  const node = await start(t, runtimeCalled('docker', 'cgroupfs'));
  await node.create('p', withImageVolume);
  t.match(await node.warning('p', 'FailedMount'), /docker has no image volumes/);
});

t.test('a container that was removed from the runtime runs again only if its policy says so', async (t) => {
  const node = await startHollowNode(t);
  await Promise.all([node.run('once', { restartPolicy: 'Never' }), node.run('always')]);
  for (const id of [...node.runtime.sandboxes.keys()]) await node.runtime.removePodSandbox(id);
  await node.restart();
  await node.inPhase('once', 'Failed');
  t.notOk(node.containerOf('once'));
  t.ok(await eventually('the other runs again', () => node.containerOf('always')));
});

t.test('--cgroup-driver speaks for a runtime that does not, and may not contradict one', async (t) => {
  const runtime = runtimeCalled('other');
  const node = await start(t, runtime, external, '--cgroup-driver=systemd');
  await node.create('p');
  await node.inPhase('p', 'Running');
  t.match(parentIn(runtime), /\.slice$/);
  const contrary = runtimeCalled('other', 'cgroupfs');
  await t.rejects(start(t, contrary, external, '--cgroup-driver=systemd'), /the container runtime uses cgroupfs/);
});

/** Connects to a runtime that has these methods of a service. */
async function runtimeServing(t: Test, service, methods) {
  const [server, endpoint] = [new Server(), `unix://${temporaryDirectory(t)}/cri.sock`];
  server.addService(service, methods);
  await listenGrpc(server, endpoint);
  const runtime = connectRuntime(endpoint);
  t.teardown(() => {
    runtime.close();
    server.forceShutdown();
  });
  return runtime;
}

t.test('the cgroup driver and streaming URLs on the wire', async (t) => {
  const answers: object[] = [];
  const answer = (_: unknown, done: sendUnaryData<object>) =>
    answers.length === 0 ? done({ code: 12, details: 'unknown method' }) : done(null, answers.shift());
  const runtime = await runtimeServing(t, RuntimeServiceService, { runtimeConfig: answer, portForward: answer });
  t.equal(await runtime.cgroupDriver(), undefined);
  answers.push(
    {},
    { linux: { cgroupDriver: CgroupDriver.SYSTEMD } },
    { linux: { cgroupDriver: CgroupDriver.CGROUPFS } },
  );
  for (const driver of [undefined, 'systemd', 'cgroupfs']) t.equal(await runtime.cgroupDriver(), driver);
  answers.push({ url: '//127.0.0.1:4000/cri/portforward/t' }, { url: 'https://127.0.0.1:4000/portforward/t' });
  t.equal(await runtime.portForward('s', [80]), 'http://127.0.0.1:4000/cri/portforward/t');
  await t.rejects(runtime.portForward('s', [80]), /uses TLS: turn that off/);
});

t.test('what a runtime does not list is gone, whatever its error', async (t) => {
  // cri-dockerd passes Docker's errors on as Unknown.
  const fail = (_: unknown, done: sendUnaryData<object>) => done({ code: 2, details: 'an error of Docker' });
  const list = (field: string, type) => (call, done: sendUnaryData<object>) =>
    done(null, { [field]: call.request.filter.id === 'there' ? [type.fromPartial({ id: 'there' })] : [] });
  const calls = ['containerStatus', 'podSandboxStatus', 'stopContainer', 'removeContainer'];
  const runtime = await runtimeServing(t, RuntimeServiceService, {
    ...Object.fromEntries(calls.map((name) => [name, fail])),
    listContainers: list('containers', Container),
    listPodSandbox: list('items', PodSandbox),
  });
  for (const name of calls) {
    await t.rejects(runtime[name]('there', 0), { code: 'Unknown' }, name);
    if (name.endsWith('Status')) await t.rejects(runtime[name]('gone'), { code: 'NotFound' }, name);
    else await t.resolves(runtime[name]('gone', 0), name);
  }
});

t.test("CRI-O's drop-in follows the node's options, and names no pause image that cannot be imported", async (t) => {
  const dropIn = (...flags: string[]) =>
    parse(crioDropInFor(configFromArguments(['--node-ip=192.0.2.1', external, ...flags]))).crio;
  t.same(dropIn(`--data-dir=${directory}/a "b"`, '--cni-bin-dir=/plugins', '--cgroup-driver=systemd'), {
    network: { network_dir: `${directory}/a "b"/cni/net.d`, plugin_dirs: ['/plugins'] },
    runtime: { cgroup_manager: 'systemd' },
    image: { pause_image: 'balsa.local/pause:1', pause_command: '/pause' },
  });
  t.match(dropIn(`--data-dir=${directory}`, '--disable=network'), { network: { network_dir: '/etc/cni/net.d' } });
  const bare = renderCrioDropIn({ cniConfDir: '/c', cniBinDir: '/b', systemdCgroup: false, hasSkopeo: false });
  t.same(Object.keys(parse(bare).crio), ['network', 'runtime']);
});

t.test("Docker's log format", async (t) => {
  const time = '2026-01-02T03:04:05.123456789Z';
  const parseLog = (log: string) => parseLogLine(Buffer.from(JSON.stringify({ log, stream: 'stderr', time })));
  t.same(parseLog('a "b" ü\n'), { timestamp: time, stream: 'stderr', partial: false, text: Buffer.from('a "b" ü') });
  t.same(parseLog('cut'), { timestamp: time, stream: 'stderr', partial: true, text: Buffer.from('cut') });
  t.equal(parseLogLine(Buffer.from('{"log":"a')), undefined);
});

t.test("an image's configuration is read once by its ID, and each time by its name", async (t) => {
  let reads = 0;
  const runtime = await runtimeServing(t, ImageServiceService, {
    imageStatus: (_: unknown, respond: sendUnaryData<unknown>) =>
      respond(null, { info: { info: JSON.stringify({ imageSpec: { architecture: `read ${++reads}` } }) } }),
  });
  const id = `sha256:${'a'.repeat(64)}`;
  const seen = [];
  for (const image of [id, id, 'app:v1', 'app:v1']) seen.push((await runtime.imageConfig(image))?.architecture);
  t.same(seen, ['read 1', 'read 1', 'read 2', 'read 3']);
});
