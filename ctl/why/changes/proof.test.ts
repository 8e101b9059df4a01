// "Without that change, this fault would not exist" needs a walk that shows the fault to be absent.
import t from 'tap';
import { brokenPathsCondition } from '../../../daemon/apimachinery/balsa/pod-network.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { ranked } from '../conclusion.ts';
import { isTrouble, keyOfName, nameOf } from '../explanation.ts';
import { checkObject } from '../kinds.ts';
import { thoroughFacts } from '../testing/thorough-facts.ts';
import { walkFrom } from '../walk.ts';
import { supposer } from '../what-if.ts';
import { blame } from './blame.ts';
import type { Change } from './recorded-changes.ts';

const object = (kind, name, rest, labels = {}) => ({
  apiVersion: kind === 'Ingress' ? 'networking.k8s.io/v1' : 'v1',
  kind,
  metadata: { ...(kind !== 'Node' && { namespace: 'a' }), name, uid: name, labels },
  ...rest,
});
const running = { ready: true, state: { running: { startedAt: '2020-01-01T00:00:00Z' } } };
const pod = (name, status: object = running, container = {}) => {
  const spec = { nodeName: 'n', containers: [{ name: 'main', ...container }] };
  const conditions = [{ type: 'Ready', status: status === running ? 'True' : 'False' }];
  const containerStatuses = [{ name: 'main', restartCount: 0, ...status }];
  return object('Pod', name, { spec, status: { phase: 'Running', conditions, containerStatuses } }, { app: name });
};
const service = (name, app, targetPort = 8080) =>
  object('Service', name, { spec: { clusterIP: '10.96.0.5', selector: { app }, ports: [{ port: 80, targetPort }] } });
const node = (spec, ...conditions) =>
  object('Node', 'n', { spec, status: { conditions: [{ type: 'Ready', status: 'True' }, ...conditions] } });
const crashed = { state: { terminated: { exitCode: 1 } } };

/** `versions`: the history of one object, the oldest first. Returns each proof as `<cause> <number of the change>`. */
async function proofsOf(start, held, versions, more = {}): Promise<string[]> {
  const listeningPorts = () => [{ port: 8080, protocol: 'TCP', loopback: false }];
  const facts = thoroughFacts(held, { listeningPorts, ...more });
  const walk = async (from, known) => ranked(walkFrom(from, checkObject, known));
  const causes = (await walk(start, facts)).filter(isTrouble);
  if (causes.length === 0) throw new Error('the set-up has no fault');

  const name = nameOf(versions[0]);
  const place = { ...name, resource: Object.values(resources).find(({ kind }) => kind === name.kind) };
  const changes = versions.slice(0, -1).map(
    (before, index): Change => ({
      place,
      type: 'Modified',
      revision: index + 1,
      time: index,
      isTimeExact: true,
      fields: [],
      before: { revision: index, object: before },
    }),
  );
  const states = versions.map((one, time) => ({ time, object: one }));
  const timelines = new Map([[keyOfName(name), { changes, states }]]);
  const suppose = supposer(start, facts, walk);
  const blamed = await blame(causes, { timelines, now: 0, suppose, proven: new Map(), subjectOf: () => undefined }, 0);
  return [...blamed]
    .filter(([, { link }]) => link === 'proven')
    .map(([{ id }, one]) => `${id} ${one.changes[0].revision}`);
}

const ofService = (versions, pods, more = {}) =>
  proofsOf(versions.at(-1), { services: versions.slice(-1), pods }, versions, more);

t.test('a change that has made a fault is proven', async (t) => {
  t.strictSame(await ofService([service('s', 'web'), service('s', 'wbe')], [pod('web')]), ['SelectorMatchesNothing 1']);
  t.strictSame(await ofService([service('s', 'web'), service('s', 'web', 81)], [pod('web')]), ['TargetPort 1']);
});

t.test("a node's condition is not blamed on a change whose history lacks that condition", async (t) => {
  const broken = node({}, { type: brokenPathsCondition.type, status: 'True', message: 'to m' });
  const held = { nodes: [broken], pods: [pod('web')] };
  t.strictSame(await proofsOf(broken, held, [node({ unschedulable: true }), node({})]), []);
});

t.test('a fault of an object that the earlier walk does not reach would exist all the same', async (t) => {
  const versions = [service('s', 'web'), service('s', 'api')];
  t.strictSame(await ofService(versions, [pod('web'), pod('api', crashed)]), [], 'a crash');
  const waiting = { state: { waiting: { reason: 'CreateContainerConfigError' } } };
  const needy = pod('api', waiting, { envFrom: [{ secretRef: { name: 'login' } }] });
  const held = { services: versions.slice(-1), pods: [pod('web'), needy], secrets: [] };
  t.strictSame(await proofsOf(versions[1], held, versions), [], 'a missing Secret');
});

t.test('a fault that the earlier walk cannot check is not called absent', async (t) => {
  const versions = [service('s', 'api', 81), service('s', 'web', 81)];
  t.strictSame(await ofService(versions, [pod('web'), pod('api', crashed)]), [], 'no pod is ready to show its ports');

  const backend = (name) => ({ service: { name, port: { number: 80 } } });
  const ingresses = ['hidden', 'absent'].map((name) =>
    object('Ingress', 'shop', { spec: { defaultBackend: backend(name) } }),
  );
  const get = (_resource, _namespace, name) => (name === 'absent' ? null : undefined);
  t.strictSame(await proofsOf(ingresses[1], {}, ingresses, { get }), [], 'the earlier backend cannot be read');
});

t.test('a change is not blamed for the fault of a later one', async (t) => {
  // The second change mends the first one's selector, and breaks the port.
  const versions = [service('s', 'web'), service('s', 'wbe'), service('s', 'web', 81)];
  t.strictSame(await ofService(versions, [pod('web')]), []);
});
