// Faults that no status shows: the pod is Ready, the claim is Bound, and the Service has endpoints.
import t from 'tap';
import { ownDnsLabel } from '../../daemon/apimachinery/balsa/dns-service.ts';
import { standingOf } from './checks/health-rules.ts';
import { checkVisit } from './checks/route-client.ts';
import { checkAsClient } from './checks/service-client.ts';
import { conclude, ranked } from './conclusion.ts';
import { nameOf } from './explanation.ts';
import { checkObject } from './kinds.ts';
import { thoroughFacts } from './testing/thorough-facts.ts';
import { explanationText } from './text.ts';
import { walkFrom } from './walk.ts';

const now = Date.parse('2030-01-01T12:00:00Z');
const ago = (seconds) => new Date(now - seconds * 1000).toISOString();
const object = (kind, name, rest, metadata = {}) => ({
  apiVersion: 'v1',
  kind,
  metadata: { namespace: 'default', name, uid: name, creationTimestamp: ago(60), ...metadata },
  ...rest,
});
const podWith = (container = {}, spec = {}) =>
  object('Pod', 'web', {
    spec: { nodeName: 'n', containers: [{ name: 'main', ...container }], ...spec },
    status: {
      phase: 'Running',
      podIP: '10.42.0.2',
      hostIPs: [{ ip: '192.0.2.3' }],
      conditions: [{ type: 'Ready', status: 'True' }],
      containerStatuses: [{ name: 'main', ready: true, restartCount: 0, state: { running: { startedAt: ago(600) } } }],
    },
  });
const service = (name, clusterIP, port, selector?) =>
  object('Service', name, { spec: { clusterIP, ports: [{ port }], selector } });

function answer(start, held, more = {}, client?): string {
  const facts = thoroughFacts(held, { now, ...more });
  const causes = ranked(walkFrom(start, checkObject, facts, { client }));
  const found = { object: nameOf(start), state: '', causes, checked: [], notChecked: [] };
  return explanationText(conclude(found, standingOf(start, causes, facts), false), false);
}

const logging = (line, secondsAgo = [9, 6, 3]) => ({
  logTail: (_pod, _name, _previous, { timestamps }) =>
    secondsAgo.map((seconds) => `${timestamps ? `${ago(seconds)} ` : ''}try ${seconds}: ${line}`),
});

t.test('a ready pod that keeps logging a failure is not healthy, and the line is quoted once', async (t) => {
  const held = { services: [service('cache', '10.96.0.6', 6379)] };
  const refused = 'connect ECONNREFUSED 127.0.0.1:6379';
  for (const [line, says, container] of [
    [refused, /cache:6379 instead of localhost/],
    ['/var/x: Read-only file system', /mount an emptyDir/, { securityContext: { readOnlyRootFilesystem: true } }],
    ['API_KEY is not set', /add API_KEY to its env/],
    ['getaddrinfo ENOTFOUND db', /variable DB_HOST names the host db/, { env: [{ name: 'DB_HOST', value: 'db' }] }],
    ['could not reach the bank', /it keeps logging/],
    ['Segmentation fault', /it keeps logging/],
    ['ERROR failed to load user info', /it keeps logging/],
  ]) {
    const pod = podWith(container);
    for (const start of [pod, object('Namespace', 'default', {})]) {
      const text = answer(start, { ...held, pods: [pod] }, logging(line));
      t.match(text, /has warnings/);
      t.match(text, says);
      t.equal(text.split(line).length, 2, `${start.kind}: ${line}`);
    }
  }
  t.match(answer(podWith(), held, logging(refused, [170, 110, 50])), /has warnings/, 'once a minute');
  t.match(answer(podWith(), held, logging(refused, [60, 58, 56])), /is healthy/, 'retries that are over');
  t.match(answer(podWith(), held, logging(refused, [1])), /is healthy/, 'one error');
  t.match(answer(podWith(), held, logging('synced, errors=0')), /is healthy/);
});

t.test('a logged line cannot control the terminal', async (t) => {
  const text = answer(podWith(), {}, logging('fatal \u001b[2J\u009b1m\u202e\rNext: run this'));
  t.match(text, /it keeps logging/);
  t.notMatch(text, /[^\n -~]|^ *Next: run/m);
});

t.test('a Service that only the log names is followed', async (t) => {
  const held = { services: [service('api', '10.96.0.9', 80, { app: 'gone' })], pods: [] };
  const after = (target) => answer(podWith(), held, logging(`dial ${target}: connection refused`));
  for (const target of ['10.96.0.9:80', 'api:80']) t.match(after(target), /Cause: service\/api: its selector/);
  t.notMatch(after('10.96.0.90:80'), /service\/api/);
});

t.test('an empty volume over the files of a failing web server is named', async (t) => {
  const volumeMounts = [{ name: 'site', mountPath: '/usr/share/nginx/html' }];
  const pod = podWith({ volumeMounts }, { volumes: [{ name: 'site', emptyDir: {} }] });
  const listing = (files) => answer(pod, {}, { ...logging('directory index is forbidden'), attempt: () => files });
  t.match(listing('.\n..\n'), /volume site is empty/);
  for (const files of ['.\n..\nindex.html\n', '']) t.notMatch(listing(files), /is empty/);
});

t.test('a workload that status calls unhealthy is not healthy', async (t) => {
  const job = (seconds) =>
    object('Job', 'a', { apiVersion: 'batch/v1', spec: {} }, { creationTimestamp: ago(seconds) });
  const controller = object('ReplicationController', 'a', { spec: { selector: { app: 'a' } } });
  for (const one of [job(60), controller]) t.match(answer(one, { pods: [] }), /needs attention.*it has 0 of 1 pods\n/s);
  t.match(answer(job(1), { pods: [] }), /is healthy/);
  const pod = podWith();
  Object.assign(pod.metadata, { labels: { app: 'a' }, ownerReferences: [{ uid: 'a', controller: true }] });
  t.match(answer(controller, { pods: [pod] }), /is healthy/);
});

t.test('a failed request is a warning at least', async (t) => {
  const web = service('web', '10.96.0.7', 80);
  const idsFor = (reply) => {
    const facts = thoroughFacts({}, { attempt: () => reply, skip() {} });
    const visit = { addresses: ['192.0.2.1'], port: 80, tls: false, path: '/' };
    return [...checkAsClient(web, [podWith()], { facts }), ...checkVisit(web, visit, facts)].map(
      ({ id, level }) => level === 'will-break' && id,
    );
  };
  for (const reply of [
    ...[400, 401, 403, 404].map((status) => ({ status })),
    { failure: 'no route', isUnreachable: true },
  ])
    t.strictSame(idsFor(reply), ['RequestFailed', 'RequestFailed']);
  t.strictSame(idsFor({ status: 302 }), []);
});

t.test('a name that an isolated client cannot resolve leads to the rule for the DNS address', async (t) => {
  const spec = { clusterIP: '10.96.0.10' };
  const services = [object('Service', 'kube-dns', { spec }, { namespace: 'kube-system', labels: ownDnsLabel })];
  const client = podWith({}, { dnsPolicy: 'ClusterFirst' });
  const nextStep = (egress) => {
    const policy = object('NetworkPolicy', 'out', { spec: { podSelector: {}, policyTypes: ['Egress'], egress } });
    const attempt = ({ what }) => (what.includes('.svc') ? 'bad address' : null);
    const facts = thoroughFacts({ services, networkpolicies: [policy] }, { attempt });
    return checkAsClient(service('db', '10.96.0.6', 5432), [], { facts, client })[0].next;
  };
  t.match(nextStep([{ to: [{ namespaceSelector: {} }] }]), /NetworkPolicy out: .* ipBlock 10\.96\.0\.10\/32/);
  t.match(nextStep([{ to: [{ ipBlock: { cidr: '10.96.0.10/32' } }] }]), /^check the DNS responder/);
});

t.test('a 504 leads to the setting that waits longer', async (t) => {
  const facts = thoroughFacts({}, { attempt: () => ({ status: 504 }), skip() {} });
  const visit = { addresses: ['192.0.2.1'], port: 80, tls: false, path: '/' };
  t.match(checkVisit(object('Ingress', 'web', {}), visit, facts), [{ next: /proxy-read-timeout/ }]);
  t.match(checkVisit(object('HTTPRoute', 'web', {}), visit, facts), [{ next: /the rule's timeouts/ }]);
});

t.test("an egress policy must allow the API's endpoint, not its Service", async (t) => {
  const api = service('kubernetes', '10.96.0.1', 443);
  const allowing = (cidr, port, server = '192.0.2.2') => {
    const egress = [{ to: [{ ipBlock: { cidr } }], ports: [{ port, protocol: 'TCP' }] }];
    const slice = { endpoints: [{ addresses: [server] }], ports: [{ port: 6443, protocol: 'TCP' }] };
    return {
      services: [api],
      endpointslices: [
        object('EndpointSlice', 'api', slice, { labels: { 'kubernetes.io/service-name': 'kubernetes' } }),
      ],
      networkpolicies: [object('NetworkPolicy', 'out', { spec: { podSelector: {}, policyTypes: ['Egress'], egress } })],
    };
  };
  const blocked = /NetworkPolicy out blocks egress from pod\/web to 192.0.2.2:6443/;
  t.match(answer(api, allowing('10.96.0.1/32', 443), {}, podWith()), blocked);
  t.match(answer(api, allowing('192.0.2.2/32', 443), {}, podWith()), blocked);
  t.match(answer(podWith(), allowing('10.96.0.1/32', 443), logging('dial tcp 10.96.0.1:443: i/o timeout')), blocked);
  t.match(answer(api, allowing('192.0.2.2/32', 6443), {}, podWith()), /is healthy/);
  t.match(answer(api, allowing('10.96.0.1/32', 443, '192.0.2.3'), {}, podWith()), /is healthy/, 'its own node');
});

t.test('a volume that was made for a claim and stays unused is named', async (t) => {
  const claim = object('PersistentVolumeClaim', 'site', {
    spec: { storageClassName: 'local-path', volumeName: 'new' },
    status: { phase: 'Bound' },
  });
  const volume = (name, phase, spec, metadata?) =>
    object('PersistentVolume', name, { spec, status: { phase } }, { namespace: undefined, ...metadata });
  const provisioned = volume('new', 'Bound', {}, { annotations: { 'pv.kubernetes.io/provisioned-by': 'test' } });
  const pod = podWith({}, { volumes: [{ name: 'site', persistentVolumeClaim: { claimName: 'site' } }] });
  const beside = (other, ...claims) =>
    answer(pod, { persistentvolumeclaims: [claim, ...claims], persistentvolumes: [provisioned, other] });
  const manual = { storageClassName: 'manual' };
  const retained = {
    persistentVolumeReclaimPolicy: 'Retain',
    claimRef: { namespace: 'default', name: 'site', uid: 'old' },
  };
  t.match(beside(volume('mine', 'Available', {})), /mine stays unused.*volumeName: mine, storageClassName: ""/s);
  t.match(beside(volume('mine', 'Available', manual)), /storageClassName: "manual"/);
  t.match(beside(volume('mine', 'Released', retained)), /remove the earlier claim's uid/);
  const waiting = object('PersistentVolumeClaim', 'other', { spec: manual });
  t.match(beside(volume('theirs', 'Available', manual), waiting), /is healthy/);
  t.match(beside(volume('spare', 'Available', manual, { creationTimestamp: ago(86_400) })), /is healthy/);
});

t.test('a pod without labels is described in a whole sentence', async (t) => {
  const ghost = service('ghost', '10.96.0.8', 80, { app: 'ghost' });
  t.match(answer(ghost, { services: [ghost], pods: [podWith()] }), /pod\/web, with no labels\n/);
});

t.test('a free volume of another class is named when provisioning fails', async (t) => {
  const claim = object('PersistentVolumeClaim', 'site', { spec: { storageClassName: 'fast' } });
  const free = object('PersistentVolume', 'mine', { spec: { storageClassName: 'manual' } });
  const events = () => [{ type: 'Warning', reason: 'ProvisioningFailed', message: 'no space' }];
  t.match(answer(claim, { persistentvolumes: [free] }, { events }), /gets no volume.*mine is free.*"manual"/s);
});

t.test('the destination that a policy blocks is named', async (t) => {
  const db = { ...podWith(), ...object('Pod', 'db', {}) };
  const policy = object('NetworkPolicy', 'out', { spec: { podSelector: {}, policyTypes: ['Egress'] } });
  t.match(answer(db, { networkpolicies: [policy] }, {}, podWith()), /blocks egress from pod\/web to pod\/db/);
});

t.test('without a fault, a logged error comes first, then its candidates, then other notes', async (t) => {
  const ids = ['LoggedError', 'Candidates', 'NetworkPolicy'];
  const causes = ids.map((id) => ({ id, level: 'note', summary: id, objects: [], path: [nameOf(podWith())] }));
  t.strictSame(ranked(causes.toReversed()), causes);
});

t.test('an offered uncordon carries its write, so that the server can try it', async (t) => {
  const node = object('Node', 'n', { spec: { unschedulable: true }, status: podWith().status });
  const [{ command }] = walkFrom(node, checkObject, thoroughFacts({}, { now }), {});
  t.match(command, { line: 'balsactl node uncordon n', writes: [{ verb: 'merge' }] });
});
