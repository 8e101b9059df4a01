// Causes that no single object shows: `why` has to hold one fact against another.
import t from 'tap';
import { ranked } from './conclusion.ts';
import { checkObject } from './kinds.ts';
import { diagnosed } from './testing/diagnosed.ts';
import { thoroughFacts } from './testing/thorough-facts.ts';
import { walkFrom } from './walk.ts';

const object = (kind, name, rest, metadata = {}) => ({
  apiVersion: kind === 'ReplicaSet' ? 'apps/v1' : 'v1',
  kind,
  metadata: { namespace: 'a', name, uid: name, creationTimestamp: '2020-01-01T00:00:00Z', ...metadata },
  ...rest,
});
const service = (name, spec = {}, metadata = {}) =>
  object('Service', name, { spec: { clusterIP: '10.96.0.5', ports: [{ port: 5006 }], ...spec } }, metadata);
const pod = (name, status, { container = {}, conditions = [], metadata = {}, ...spec } = {}) => {
  const containers = [{ name: 'main', image: 'example.com/app:1', ...container }];
  const containerStatuses = [{ name: 'main', restartCount: 0, ...status }];
  return object(
    'Pod',
    name,
    { spec: { nodeName: 'n', containers, ...spec }, status: { phase: 'Running', conditions, containerStatuses } },
    metadata,
  );
};

const said = (start, held, more = {}): string =>
  ranked(walkFrom(start, checkObject, thoroughFacts(held, more)))
    .map(({ id, level, summary, next, evidence }) => [`${id} ${level}`, summary, next, ...evidence].join(' | '))
    .join('\n');

t.test("a program that fails on its port is held against the Services' variables", async (t) => {
  const crashed = { state: { terminated: { exitCode: 1, startedAt: '2020-01-02T00:00:00Z' } } };
  const after = (line: string, spec = {}, services = [service('budget'), service('redis')]): string =>
    said(pod('budget', crashed, spec), { services }, { logTail: () => [line] });
  const badPort = 'Error: port must be a number from 0 to 65535';
  const script = (text: string) => ({ container: { command: ['sh', '-c', text] } });

  t.match(after(badPort), /^SuspectVariable down .*BUDGET_PORT=tcp:\/\/10.96.0.5:5006.*enableServiceLinks/);
  t.match(after('invalid value for redis.port'), /^SuspectVariable down .*REDIS_PORT=/, 'the log names another one');
  t.match(after(badPort, script('serve $REDIS_PORT')), /^SuspectVariable down .*REDIS_PORT=/, 'the script does');
  t.notMatch(after(badPort, script('serve $REDIS_PORT $(REDIS_PORT)')), /lacks|is not replaced/, 'it is not missing');
  t.match(after(badPort, {}, [service('redis')]), /Candidates note .*REDIS_PORT=/, 'nothing points to one');
  for (const [name, text] of Object.entries({
    'another error': after('cannot import the report: invalid number'),
    'no links': after(badPort, { enableServiceLinks: false }),
    'a headless Service': after(badPort, {}, [service('budget', { clusterIP: 'None' })]),
    'a later Service': after(badPort, {}, [service('budget', {}, { creationTimestamp: '2020-01-03T00:00:00Z' })]),
    'its own value': after(badPort, { container: { env: [{ name: 'BUDGET_PORT', value: '80' }] } }, [
      service('budget'),
    ]),
  }))
    t.notMatch(text, /BUDGET_PORT/, name);
});

t.test('a node resolves no name of a Service', async (t) => {
  const registry = service('registry', { selector: { app: 'registry' }, ports: [{ port: 5000, nodePort: 30500 }] });
  const held = { services: [registry], pods: [], deployments: [] };
  const conditions = diagnosed('main.balsa.io/StartFailed', { reason: 'RegistryUnreachable', field: 'image' });
  const pulling = (image: string, message = 'dial tcp: lookup registry: no such host'): string =>
    said(
      pod('api', { state: { waiting: { reason: 'ErrImagePull', message } } }, { container: { image }, conditions }),
      held,
    );

  for (const host of ['registry', 'registry.a', 'registry.a.svc.cluster.local'])
    t.match(pulling(`${host}:5000/api`), /name of a Service.*cluster IP 10.96.0.5/, host);
  t.notMatch(pulling('registry.example.com/api'), /Service/);
  t.notMatch(pulling('registry.a.svc:5000/api', 'dial tcp 10.96.0.5:5000: i/o timeout'), /DNS/, 'it is in /etc/hosts');
  for (const host of ['10.96.0.5:5000', 'localhost:30500'])
    t.match(pulling(`${host}/api`, 'connection refused'), /^SelectorMatchesNothing down/, `the Service behind ${host}`);

  const mounting = pod(
    'db',
    { state: { waiting: { reason: 'ContainerCreating' } } },
    {
      volumes: [{ name: 'data', nfs: { server: 'registry.a.svc', path: '/' } }],
      conditions: diagnosed('balsa.io/SetUpFailed', { reason: 'VolumeFailed', field: 'spec.volumes[0].nfs' }),
    },
  );
  const events = () => [{ reason: 'FailedMount', message: 'mount.nfs: Failed to resolve server registry.a.svc' }];
  t.match(said(mounting, held, { events }), /^MountFailed .*name of a Service.*10.96.0.5 as nfs.server/);
});

t.test('a failed attachment leads to the CSI driver, because the node has no part in it', async (t) => {
  const waiting = pod('db', { state: { waiting: { reason: 'ContainerCreating' } } });
  const after = (reason: string, message: string): string => said(waiting, {}, { events: () => [{ reason, message }] });

  t.match(after('FailedAttachVolume', 'AttachVolume.Attach failed'), /logs of the volume's CSI driver/);
  t.match(after('FailedAttachVolume', 'Multi-Attach error'), /stop the pod that has the volume/);
  t.match(after('FailedMount', 'MountVolume.SetUp failed'), /journalctl/);
});

t.test('the pods of one workload run one build', async (t) => {
  const set = object('ReplicaSet', 'shop', {
    spec: { replicas: 2, selector: { matchLabels: { app: 'shop' } } },
    status: { replicas: 2, readyReplicas: 2, availableReplicas: 2 },
  });
  const metadata = {
    labels: { app: 'shop' },
    ownerReferences: [{ kind: 'ReplicaSet', name: 'shop', uid: 'shop', controller: true }],
  };
  const node = (name: string, arch: string) =>
    object(
      'Node',
      name,
      { status: { conditions: [{ type: 'Ready', status: 'True' }] } },
      { labels: { 'kubernetes.io/arch': arch } },
    );
  const [one, two] = ['1', '2'].map((digit) => `sha256:${digit.repeat(64)}`);
  const running = (imageIds: string[], arch = 'amd64'): string => {
    const conditions = [{ type: 'Ready', status: 'True' }];
    const pods = imageIds.map((imageID, index) =>
      pod(
        `shop-${index}`,
        { ready: true, state: { running: {} }, imageID },
        { metadata, conditions, nodeName: `n${index}` },
      ),
    );
    return said(set, { pods, nodes: [node('n0', 'amd64'), node('n1', arch)] });
  };

  t.match(running([one, two]), /^MixedBuilds will-break .*2 different builds.*111111111111 runs in pod\/shop-0/);
  t.equal(running([one, one]), '');
  t.equal(running([one, two], 'arm64'), '', 'one build for two architectures');
  t.equal(running([one, `example.com/app@${two}`]), '', 'an imported copy of a pulled image');
});
