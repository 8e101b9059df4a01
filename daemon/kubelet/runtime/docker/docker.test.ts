import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { ContainerStatus, PodSandbox } from '../../../../proto/generated/cri/runtime/v1/api.ts';
import { configFromArguments, withSwitchValues } from '../../../config/config.ts';
import { dockerSocketOf } from '../../../config/runtime-options.ts';
import { createLogger } from '../../../lib/logger.ts';
import { eventually } from '../../../lib/testing/eventually.ts';
import { temporaryDirectory } from '../../../lib/testing/temporary-directory.ts';
import { HollowRuntime } from '../../hollow/hollow-runtime.ts';
import { openImageStore } from '../../images/image-store.ts';
import { withLinkedLogs } from '../../logs/pod-logs.ts';
import { ociArchive, tarOf } from '../../testing/image-archives.ts';
import { traitsOf } from '../runtime-traits.ts';
import { startCriDockerd } from './cri-dockerd.ts';
import { dockerProblem } from './docker-api.ts';
import { dockerRuntime } from './docker-runtime.ts';

const logger = createLogger('test', 'silent');

/** Stands in for dockerd. `answer` gets the body of each request. */
async function serveDocker(t: Test, socket: string, answer: (body: Buffer) => string = () => 'OK'): Promise<void> {
  const server = createServer(async (request, response) => response.end(answer(await buffer(request))));
  await once(server.listen(socket), 'listening');
  t.teardown(() => void server.close());
}

t.test('--docker needs no value, and makes the endpoint that of Docker', async (t) => {
  const socketWith = (...flags: string[]) => dockerSocketOf(configFromArguments(['--docker', ...flags]));
  t.equal(socketWith('--node-name=n'), '/var/run/docker.sock');
  t.equal(socketWith('--container-runtime-endpoint=unix:///srv/d.sock'), '/srv/d.sock');
  t.throws(() => socketWith('--container-runtime-endpoint=/run/crio/crio.sock'), /leave out one of the two options/);
  t.throws(() => socketWith('--container-runtime-endpoint=tcp://192.0.2.1:2375'), /the path of Docker's socket/);
  t.same(withSwitchValues(['--docker', 'join', 'a']), ['--docker=true', 'join', 'a']);
  t.equal(configFromArguments(['--docker=false']).docker, false);
});

t.test('cri-dockerd starts when Docker comes, and its last words are kept', async (t) => {
  const directory = temporaryDirectory(t);
  const dockerSocket = join(directory, 'docker.sock');
  const options = {
    dataDir: join(directory, 'data'),
    runDir: directory,
    dockerSocket,
    cniConfDir: '/c',
    cniBinDir: '/b',
    logger,
  };
  const script = `echo "$@" >${directory}/arguments; echo 'time="now" level=fatal msg="too old"' >&2; exit 1`;
  writeFileSync(join(directory, 'cri-dockerd'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  process.env['PATH'] = `${directory}:${process.env['PATH']}`;
  const criDockerd = await startCriDockerd(options);
  t.teardown(() => criDockerd.stop());
  t.match(await dockerProblem(dockerSocket), { found: /does not exist/, advice: /systemctl start docker/ });
  t.equal(criDockerd.problem, undefined, 'it is not run without Docker');
  await serveDocker(t, dockerSocket);
  t.equal(await eventually('a start', () => criDockerd.problem), 'cri-dockerd did not start: too old');
  t.match(readFileSync(join(directory, 'arguments'), 'utf8'), /--cni-conf-dir=\/c .*--streaming-bind-addr=127.0.0.1:0/);
});

t.test('Docker gets an OCI archive with an index that it reads, and may refuse it after the status', async (t) => {
  const directory = temporaryDirectory(t);
  const dockerSocket = join(directory, 'docker.sock');
  const answers = ['{"stream":"Loaded"}\r\n', '{"stream":"a"}\r\n{"errorDetail":{"message":"no space"}}\r\n'];
  let received = '';
  await serveDocker(t, dockerSocket, (body) => {
    received = body.toString('latin1');
    return answers.shift()!;
  });
  const places = { runtimeSocket: '', dockerSocket, scratchDirectory: join(directory, 'scratch') };
  const store = await openImageStore(traitsOf('docker'), { runtime: new HollowRuntime(), ...places });
  const archive = await tarOf(await ociArchive({ name: 'app:1' }));
  const load = () => store!.load(Readable.from([archive]), { onImages() {}, signal: new AbortController().signal });
  await load();
  t.match(received, /\[\{"Config":"blobs\/sha256\/\w+","Layers":\["blobs.*"RepoTags":\["docker.io\/library\/app:1"\]/);
  await t.rejects(load(), /did not import the archive: no space/);
});

t.test("cri-dockerd's answers become those of CRI", async (t) => {
  const cri = new HollowRuntime({ images: ['app:1', '<none>:<none>'] });
  const stopped: string[] = [];
  const [annotations, mounts] = [{}, [{ containerPath: '/tree' }]];
  const runtime = dockerRuntime(
    {
      listImages: () => cri.listImages(),
      containerStatus: async () =>
        ContainerStatus.fromPartial({ startedAt: -6795364578871345152n, annotations, mounts }),
      listPodSandboxes: async () => [
        PodSandbox.fromPartial({ id: 'removed', metadata: { name: 'p' } }),
        PodSandbox.fromPartial({ id: 'running', metadata: { name: 'p', uid: 'u' } }),
      ],
      stopPodSandbox: async (id) => void stopped.push(id),
      removePodSandbox: async () => {},
      runPodSandbox: async () => 'id',
      createContainer: async (_, config) => Object.assign(annotations, config.annotations) && 'new',
    },
    {
      cgroups: { systemd: false, cgroup2: false },
      restoreImages: () => Promise.reject(new Error('restoring')),
      logger,
    },
  );
  t.same(
    (await runtime.listImages()).flatMap(({ repoTags }) => repoTags),
    ['docker.io/library/app:1'],
  );
  await runtime.createContainer('s', { mounts: [{ containerPath: '/tree/', recursiveReadOnly: true }] }, {});
  const status = await runtime.containerStatus('new');
  t.same([status.startedAt, status.mounts[0].recursiveReadOnly], [0n, true]);
  await runtime.listPodSandboxes();
  t.same(stopped, ['removed'], 'a sandbox that only cri-dockerd remembers gives up its address');
  await t.rejects(runtime.runPodSandbox({}, ''), /restoring/, 'a pruned pause image comes back before a sandbox');
});

t.test("Docker's log files count as the container's", async (t) => {
  const directory = temporaryDirectory(t);
  const [logs, log] = [join(directory, 'main'), join(directory, 'id-json.log')];
  mkdirSync(logs);
  for (const file of [log, `${log}.1`, join(directory, 'hosts')]) writeFileSync(file, '');
  symlinkSync(log, join(logs, '1.log'));
  symlinkSync(join(directory, 'gone'), join(logs, '0.log'));
  t.same((await withLinkedLogs(logs)).sort(), [log, `${log}.1`, logs]);
});
