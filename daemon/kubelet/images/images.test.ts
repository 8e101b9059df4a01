import { once } from 'node:events';
import * as fc from 'fast-check';
import t from 'tap';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { BackOff } from '../back-off.ts';
import type { KubeletEvents } from '../events.ts';
import { HollowRuntime } from '../hollow/hollow-runtime.ts';
import { imageCollector } from '../testing/image-collector.ts';
import { settingsOf } from '../testing/settings.ts';
import { createImageManager } from './image-manager.ts';
import { PullRecords } from './pull-records.ts';
import { matchRank, pullCredentials } from './pull-secrets.ts';
import { parseImageReference, registryOf, withDefaultTag } from './reference.ts';

const digest = `sha256:${'a'.repeat(64)}`;

t.test('references', async (t) => {
  t.strictSame(parseImageReference(`localhost:5000/a/b:v1@${digest}`), {
    name: 'localhost:5000/a/b',
    tag: 'v1',
    digest,
  });
  for (const bad of ['', 'x/UPPER', 'a b', 'a:', 'a@sha256:12', '/a', 'a//b', 'f'.repeat(64)])
    t.equal(parseImageReference(bad), undefined, bad);
  t.equal(withDefaultTag('nginx'), 'nginx:latest');
  t.equal(withDefaultTag(`nginx@${digest}`), `nginx@${digest}`);
  t.strictSame(['nginx', 'a/b', 'quay.io/a', 'localhost/a', 'h:1/a'].map(registryOf), [
    'docker.io',
    'docker.io',
    'quay.io',
    'localhost',
    'h:1',
  ]);
});

t.test('pull secrets: a star stands for any text within one label, and many cost no time', async (t) => {
  const textOf = (...units: string[]) => fc.string({ unit: fc.constantFrom(...units), maxLength: 6 });
  await fc.assert(
    fc.property(textOf('a', 'b', '*', '.'), textOf('a', 'b', '.'), (key, host) => {
      const expected = new RegExp(`^${key.replaceAll('.', '\\.').replaceAll('*', '[^.]*')}$`).test(host);
      return (matchRank(`${key}.io`, `${host}.io/app`) === 0) === expected;
    }),
    { numRuns: 2000 },
  );
  t.equal(matchRank(`${'*a'.repeat(30)}b.io`, `${'a'.repeat(63)}.io/app`), undefined);
  t.equal(withDefaultTag('a'.repeat(2000)), undefined, 'nor does a long name');
});

t.test('pull secrets: the most specific key first', async (t) => {
  t.equal(matchRank('https://index.docker.io/v1/', 'nginx'), 0);
  t.equal(matchRank('*.example.com', 'r.example.com/a'), 0);
  t.equal(matchRank('*.example.com', 'r.other.com/a'), undefined);
  t.ok((matchRank('quay.io/team', 'quay.io/team/x') ?? 0) > (matchRank('quay.io', 'quay.io/team/x') ?? 0));
  const auth = (user: string) => ({ auth: Buffer.from(`${user}:p:w`).toString('base64') });
  const config = { auths: { 'quay.io': auth('all'), 'quay.io/team': auth('team'), 'ghcr.io': auth('no') } };
  const pod: Pod = {
    metadata: { namespace: 'n' },
    spec: { containers: [], imagePullSecrets: [{ name: 's' }, { name: 'broken' }] },
  };
  const { credentials, problems } = await pullCredentials(pod, 'quay.io/team/x', {
    configMap: () => Promise.reject(new Error('not asked')),
    secret: async (_, name) => ({
      metadata: {},
      type: 'kubernetes.io/dockerconfigjson',
      data: { '.dockerconfigjson': Buffer.from(name === 's' ? JSON.stringify(config) : '{').toString('base64') },
    }),
  });
  t.same(problems, ['broken: .dockerconfigjson is not JSON']);
  t.strictSame(
    credentials.map(({ auth }) => auth),
    [
      { username: 'team', password: 'p:w' },
      { username: 'all', password: 'p:w' },
    ],
  );
});

t.test('a pull secret of the wrong shape is reported', async (t) => {
  const logins = { 'quay.io': { username: 'u', password: 'p' } };
  const pod: Pod = { metadata: {}, spec: { containers: [], imagePullSecrets: [{ name: 's' }] } };
  for (const [type, content, problem] of [
    ['dockercfg', logins, /^$/],
    ['dockercfg', { auths: logins }, /^s: .* needs the type/],
    ['dockerconfigjson', logins, /^s: .* has no "auths"/],
    ['dockerconfigjson', { auths: { 'quay.io': {} }, credsStore: 'desktop' }, /^s: .* quay.io holds no login/],
  ] as const) {
    const secret = async () => ({
      type: `kubernetes.io/${type}`,
      data: { [`.${type}`]: btoa(JSON.stringify(content)) },
    });
    t.match((await pullCredentials(pod, 'quay.io/x', { secret } as never)).problems.join(), problem);
  }
});

const none = () => Promise.reject(new Error('none'));
const noSources = { configMap: none, secret: none };

t.test('pull policies and what is told of them', async (t) => {
  let fails = true;
  const runtime = new HollowRuntime({
    images: ['app:v1', 'app:latest', 'balsa.local/demo:latest'],
    pull: (image) => {
      if (fails) throw new Error(`cannot pull ${image}`);
    },
  });
  const told: string[] = [];
  const tell = (reason: string, message: string) => void told.push(`${reason}: ${message}`);
  const events: KubeletEvents = {
    pod: (_, __, reason, message) => tell(reason, message),
    container: (_, __, ___, reason, message) => tell(reason, message),
    claim: () => undefined,
    node: (_, reason, message) => tell(reason, message),
  };
  const full = 'docker.io/library/short:1';
  runtime.addImage(full);
  const manager = createImageManager(
    runtime,
    noSources,
    events,
    new PullRecords(t.testdir(), runtime),
    undefined,
    (name) => (name === 'short:1' ? runtime.images.get(full)?.id : undefined),
  );
  const pod: Pod = { metadata: { name: 'p', uid: 'u' }, spec: { containers: [] } };
  const ensure = (container: Partial<Container>) =>
    manager.ensure(pod, { name: 'c', ...container }, { sandbox: { labels: {} } as never }).then(
      ({ image }) => image.repoTags[0],
      (error: { reason: string; message: string }) => `${error.reason}: ${error.message}`,
    );
  t.equal(await ensure({ image: 'app:v1' }), 'app:v1');
  t.equal(await ensure({ image: 'short:1', imagePullPolicy: 'Always' }), full, 'an import is found by its short name');
  t.equal(await ensure({ image: 'balsa.local/demo:latest', imagePullPolicy: 'Always' }), 'balsa.local/demo:latest');
  t.equal(await ensure({ image: 'app', imagePullPolicy: 'Always' }), 'ErrImagePull: cannot pull app:latest');
  t.equal(
    await ensure({ image: 'app', imagePullPolicy: 'Always' }),
    'ImagePullBackOff: Back-off pulling image "app:latest": ErrImagePull: cannot pull app:latest',
  );
  fails = false;
  t.equal(await ensure({ image: 'new:v1' }), 'new:v1');
  t.match(
    told.at(-1),
    /^Pulled: Successfully pulled image "new:v1" in \S+ \(\S+ including waiting\)\. Image size: 1000 bytes\.$/,
  );
});

t.test("a namespace's endless pulls leave the registry, and the images that they wait for, to others", async (t) => {
  const [begun, stop] = [[] as string[], new AbortController()];
  const stopped = once(stop.signal, 'abort');
  const runtime = new HollowRuntime({});
  const pull = runtime.pullImage.bind(runtime);
  runtime.pullImage = async (image) => {
    begun.push(image);
    if (image.startsWith('huge')) await stopped;
    return pull(image);
  };
  const events = { pod() {}, container() {}, claim() {}, node() {} };
  const manager = createImageManager(runtime, noSources, events, new PullRecords(t.testdir(), runtime));
  const ensure = (namespace: string, image: string) =>
    manager.ensure(
      { metadata: { namespace, name: image, uid: `${namespace}-${image}` }, spec: { containers: [] } },
      { name: 'c', image, imagePullPolicy: 'Always' },
      { sandbox: { labels: {} } as never },
    );
  const slow = [1, 2, 3, 4].map((tag) => ensure('greedy', `huge:${tag}`));
  await eventually('its pulls', () => begun.length >= 3);
  slow.push(ensure('greedy', 'app:v1'));
  const other = ensure('other', 'app:v1');
  await eventually("the other namespace's pull", () => begun.includes('app:v1'));
  t.same((await other).image.repoTags, ['app:v1']);
  t.equal(begun.length, 4);
  stop.abort();
  await Promise.all(slow);
});

t.test('back-off doubles, ends, and starts again after a long quiet', async (t) => {
  let now = 0;
  const backOff = new BackOff(10, 40, () => now);
  const delays: number[] = [];
  for (let n = 0; n < 4; n++) {
    backOff.next('k');
    delays.push(backOff.remainingSinceFailure('k'));
    now += 1;
  }
  t.strictSame(delays, [10, 20, 40, 40]);
  now += 1000;
  t.equal(backOff.remainingSinceFailure('k'), 0);
  backOff.next('k');
  t.equal(backOff.delay('k'), 10);
});

const { imageGc: policy } = settingsOf();

t.test('garbage collection takes the image longest unused, and never a pinned or young one', async (t) => {
  const runtime = new HollowRuntime({ images: ['old:v1', 'newer:v1', 'pinned:v1'] });
  const usage = { capacity: 10_000, available: 1400 };
  const collector = imageCollector(runtime, { usage: async () => usage, pinned: ['pinned:v1'], policy });
  await collector.observe(0);
  t.strictSame(await collector.collect(false, 1000), { freed: 0, wanted: 600 }, 'all are young');
  const images = [...runtime.images.values()];
  const sandboxConfig = { logDirectory: t.testdir(), labels: {}, annotations: {} } as never;
  const sandbox = await runtime.runPodSandbox(sandboxConfig);
  const config = { image: { image: images[1]?.id }, logPath: '0.log', labels: {}, annotations: {}, mounts: [] };
  const id = await runtime.createContainer(sandbox, config as never, sandboxConfig);
  await collector.observe(5000);
  await runtime.removeContainer(id);
  t.match(await collector.collect(false, 500_000), { freed: 1000 });
  t.strictSame([...runtime.images.keys()], ['newer:v1', 'pinned:v1']);
  usage.available = 5000;
  t.match(await collector.collect(false, 500_000), { freed: 0 });
});

t.test('images age from when they fill the disk, and go before an eviction is needed', async (t) => {
  const runtime = new HollowRuntime({ images: [] });
  const lists = t.capture(runtime, 'listImages', runtime.listImages);
  const usage = async () => ({ capacity: 10_000, available: 4500 - 1000 * runtime.images.size });
  const collector = imageCollector(runtime, { usage, policy });
  await collector.collectIfDiskHasGrown(0);
  await collector.collectIfDiskHasGrown(10_000);
  t.equal(lists().length, 0, 'a disk that does not grow costs no call');

  for (const minute of [1, 2, 3]) {
    await runtime.pullImage(`app:v${minute}`, undefined, undefined);
    await collector.collectIfDiskHasGrown(minute * 60_000);
  }
  t.strictSame([...runtime.images.keys()], ['app:v2', 'app:v3']);
});

t.test('garbage collection follows its options, and goes on after an image that cannot be removed', async (t) => {
  const left = async (available: number, ...flags: string[]) => {
    const runtime = new HollowRuntime({ images: ['busy:v1', 'a:v1', 'b:v1', 'c:v1'] });
    const remove = runtime.removeImage.bind(runtime);
    runtime.removeImage = (id) =>
      id === runtime.images.get('busy:v1')?.id ? Promise.reject(new Error('in use')) : remove(id);
    const usage = async () => ({ capacity: 10_000, available });
    const { imageGc: policy } = settingsOf('--minimum-image-ttl-duration=0s', ...flags);
    await imageCollector(runtime, { usage, policy }).collect();
    return [...runtime.images.keys()];
  };
  const early = ['--image-gc-high-threshold=50', '--image-gc-low-threshold=30'];
  t.equal((await left(5000)).length, 4);
  t.same(await left(5000, ...early), ['busy:v1', 'c:v1']);
  t.equal((await left(5000, ...early, '--minimum-image-ttl-duration=1h')).length, 4);
  t.equal((await left(0, '--image-gc-high-threshold=100')).length, 4);
});

t.test('an image that a pod needs is removed only if that can end the disk shortage', async (t) => {
  const runtime = new HollowRuntime({ images: ['spare:v1', 'a:v1', 'b:v1'] });
  let podImages = ['docker.io/library/a:v1', 'docker.io/library/b:v1'];
  let hasDiskPressure = true;
  const collector = imageCollector(runtime, { podImages: () => podImages, hasDiskPressure: () => hasDiskPressure });
  await collector.collect();
  podImages = [];
  await collector.collect(true);
  await collector.endShortage(100_000);
  t.same([...runtime.images.keys()], ['a:v1', 'b:v1'], 'they stay, also after the evicted pods are deleted');

  await collector.endShortage(500);
  t.same([...runtime.images.keys()], ['b:v1'], 'no more than necessary is removed');
  hasDiskPressure = false;
  await collector.collect();
  t.same([...runtime.images.keys()], []);
});
