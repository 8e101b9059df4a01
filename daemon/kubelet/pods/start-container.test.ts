import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { events } from '../../apimachinery/types/resources.ts';
import { longWaitMs } from '../../client/wait-events.ts';
import { systemClock } from '../../lib/clock.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { startHollowNode } from '../testing/hollow-node.ts';

t.test('a postStart hook that hangs does not keep a deleted pod running', async (t) => {
  const node = await startHollowNode(t);
  const hooked = new Promise<void>((resolve) => {
    node.runtime.execSync = () => new Promise(() => resolve());
  });
  await node.create('hung', {}, { lifecycle: { postStart: { exec: { command: ['wait'] } } } });
  await hooked;
  await node.remove('hung');
  await t.resolves(eventually('the container is gone', () => node.containerOf('hung') === undefined));
});

t.test('a pod names the step of its start that takes long', async (t) => {
  const node = await startHollowNode(t);
  const { after } = systemClock;
  t.capture(systemClock, 'after', (ms, callback) => after(ms === longWaitMs ? 50 : ms, callback));
  const steps = {
    runPodSandbox: 'the container runtime to create its sandbox and network',
    createContainer: 'the container runtime to create container',
    startContainer: 'the container runtime to start container',
    execSync: 'the postStart hook of container',
  };
  const reported: string[] = [];
  for (const [method, what] of Object.entries(steps)) {
    const original = node.runtime[method].bind(node.runtime);
    node.runtime[method] = async (...args) => {
      await eventually(what, async () =>
        (await node.client.list(events)).items.some(({ message }) => message?.startsWith(`Waiting for ${what}`)),
      );
      reported.push(method);
      return original(...args);
    };
  }
  await node.run('slow', {}, { lifecycle: { postStart: { exec: { command: ['true'] } } } });
  t.strictSame(reported, Object.keys(steps));
});

t.test('an image of another architecture starts, with a warning', async (t) => {
  const node = await startHollowNode(t);
  node.runtime.imageConfig = async () => ({ architecture: 'mips', entrypoint: [], cmd: ['app'] });
  await node.run('foreign');
  t.match(await node.warning('foreign', 'ImageArchitectureMismatch'), /"app:v1" is for mips.*--platform linux\//);
});

t.test('the event of a failed pull names the way out', async (t) => {
  const failures = [
    ['http: server gave HTTP response to HTTPS client', '[host."http://r.test:5000"] to /etc/containerd/certs.d/'],
    ['x509: certificate signed by unknown authority', 'CA in /etc/containerd/certs.d/r.test:5000/hosts.toml'],
    ['no match for platform in manifest: not found', 'kubernetes.io/arch'],
    ['401 Unauthorized', '--docker-server=r.test:5000'],
    ['reading manifest 1 in r.test:5000/app: authentication required', '--docker-server=r.test:5000'],
  ];
  const node = await startHollowNode(t, {
    pull(image) {
      throw new Error(failures[Number(image.at(-1))][0]);
    },
  });
  for (const [at, [, advice]] of failures.entries()) {
    await node.create(`p${at}`, {}, { image: `r.test:5000/app:${at}` });
    t.match(await node.warning(`p${at}`, 'Failed', /^Failed to pull/), advice);
  }
  await node.create('never', {}, { image: 'absent:v1', imagePullPolicy: 'Never' });
  t.match(await node.warning('never', 'ErrImageNeverPull'), 'balsactl image import');
});

t.test('what is too large for execve is named', async (t) => {
  const node = await startHollowNode(t);
  const half = { name: 'HALF', value: 'é'.repeat(32 * 1024) };
  const copies = Array.from({ length: 32 }, (_, at) => ({ name: `V${at}`, value: '$(HALF)' }));
  await node.create('variable', {}, { env: [half, { name: 'BIG', value: '$(HALF)$(HALF)' }] });
  await node.create('argument', {}, { env: [half], args: ['-c', '$(HALF)$(HALF)'] });
  await node.create('total', {}, { env: [half, ...copies] });
  t.match(await node.warning('variable', 'ArgumentListTooLong'), /^Environment variable BIG takes 131077 bytes[^é]+$/);
  t.match(await node.warning('argument', 'ArgumentListTooLong'), 'args[1] takes 131073 bytes');
  t.match(await node.warning('total', 'ArgumentListTooLong'), 'enableServiceLinks');
});

t.test('the logs of a container that the runtime has lost give its restart count', async (t) => {
  const node = await startHollowNode(t);
  await node.restart(async () => {
    const { metadata } = await node.create('lost');
    const logs = join(node.dataDir, `logs/pods/default_lost_${metadata.uid}/lost`);
    mkdirSync(logs, { recursive: true });
    writeFileSync(join(logs, '2.log'), '');
  });
  t.equal((await node.inPhase('lost', 'Running')).status?.containerStatuses?.[0]?.restartCount, 3);
});
