import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { workload } from '../../../daemon/apimachinery/testing/objects.ts';
import { endpointslices, pods } from '../../../daemon/apimachinery/types/resources.ts';
import { CheckpointFiles } from '../../../daemon/data-directory/checkpoint-files.ts';
import { commandLineOf } from '../../../daemon/lib/processes.ts';
import { eventuallyWithin } from '../../../daemon/lib/testing/eventually.ts';
import { isMarkedToRunTwice } from '../../../daemon/node-loss/rules/may-run-twice-condition.ts';
import { openCheckpoint } from '../../../daemon/offline/checkpoint-client.ts';
import { demoPod, object, policy, service, shell } from '../../harness/manifests.ts';
import { cutPower } from '../../harness/reboot.ts';
import { createTestNodes, requireRoot } from '../../harness/test-node.ts';
import { claim } from '../../harness/volumes.ts';
import { gatewayCrds, gatewayObject } from '../ingress/gateway-crds.ts';

/** An agent that reboots with no server in reach runs its pods from its checkpoint, and catches up when a server is back. */
requireRoot();
t.setTimeout(900_000);

const [server, agent] = createTestNodes(t, 2);
const within = eventuallyWithin(120_000);
const shared = join(agent.directory, 'shared');
const sharedFile = (name: string) => readFileSync(join(shared, name), 'utf8').trim();

/** A pod that runs `script` with the host's directory at /shared. */
const scriptPod = (name: string, script: string, container: object = {}, volumes: Record<string, object> = {}) => {
  const all = Object.entries({ shared: { hostPath: { path: shared } }, ...volumes });
  const volumeMounts = all.map(([name]) => ({ name, mountPath: `/${name}` }));
  const podVolumes = all.map(([name, source]) => ({ name, ...source }));
  return demoPod(name, { ...shell(script, { name, volumeMounts, ...container }), volumes: podVolumes });
};
const onClaim = (claimName: string) => ({ claim: { persistentVolumeClaim: { claimName } } });
const token = '/var/run/secrets/kubernetes.io/serviceaccount/token';
const web = scriptPod(
  'web',
  `echo -n x >>/claim/starts; mkdir /tmp/www
   echo $GREETING $PASSWORD $(cat /config/greeting /secret/password /downward/name) $(test -s ${token} && echo token) \
     $(cat /claim/starts) >/tmp/www/index.html
   exec httpd -f -p 8080 -h /tmp/www`,
  {
    env: [
      { name: 'GREETING', valueFrom: { configMapKeyRef: { name: 'config', key: 'greeting' } } },
      { name: 'PASSWORD', valueFrom: { secretKeyRef: { name: 'for-env', key: 'password' } } },
      { name: 'NONE', valueFrom: { secretKeyRef: { name: 'absent', key: 'none', optional: true } } },
    ],
    readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1, timeoutSeconds: 30 },
  },
  {
    config: { configMap: { name: 'config' } },
    secret: { secret: { secretName: 'for-volume' } },
    downward: { downwardAPI: { items: [{ path: 'name', fieldRef: { fieldPath: 'metadata.name' } }] } },
    claim: { persistentVolumeClaim: { claimName: 'claim' } },
  },
);
/** Appends what the Service answers, or `refused`, to a file of its name. */
const caller = (name: string, container: object = {}) =>
  scriptPod(
    name,
    `trap exit TERM; while :; do (timeout 2 wget -qO- http://web || echo refused) >>/shared/${name}; sleep 0.5; done`,
    container,
  );
/** A pod on the local claim that takes a while to stop, and notes its start and its end. */
const database = (name: string) => {
  const script = `trap 'sleep 3; echo ${name} ends >>/shared/databases; exit' TERM; echo ${name} starts >>/shared/databases; while :; do sleep 0.2; done`;
  const one = scriptPod(name, script, {}, onClaim('claim'));
  return { ...one, spec: { ...one.spec, nodeName: agent.name, terminationGracePeriodSeconds: 30 } };
};
const onShare = { storageClassName: 'shared', accessModes: ['ReadWriteOnce'] };
/** Two replicas without a Service on a ReadWriteMany share. Their namespace keeps them out of `apiPods`. */
function replicasOnShare(): object[] {
  const metadata = { name: 'replicas', namespace: 'kube-public' };
  const forMany = { storageClassName: 'for-many', accessModes: ['ReadWriteMany'] };
  const size = { storage: '1Mi' };
  const { spec } = scriptPod('replicas', 'echo -n x >>/claim/replicas; exec sleep 86400', {}, onClaim('replicas'));
  const deployment = workload('replicas', { replicas: 2 }, { ...spec, automountServiceAccountToken: false });
  return [
    object('v1', 'PersistentVolume', 'replicas', { spec: { ...forMany, capacity: size, hostPath: { path: shared } } }),
    object('v1', 'PersistentVolumeClaim', 'replicas', {
      metadata,
      spec: { ...forMany, resources: { requests: size } },
    }),
    object('apps/v1', 'Deployment', 'replicas', { ...deployment, metadata }),
  ];
}
const items = [
  ...replicasOnShare(),
  // Without another node, no pod could have been moved.
  object('v1', 'Node', 'other', { spec: { unschedulable: true } }),
  object('v1', 'ConfigMap', 'config', { data: { greeting: 'hello' } }),
  object('v1', 'Secret', 'for-env', { stringData: { password: 'one' } }),
  object('v1', 'Secret', 'for-volume', { stringData: { password: 'two' } }),
  object('v1', 'Secret', 'of-stranger', { stringData: { password: 'three' } }),
  claim('claim'),
  service('web'),
  policy('web', 'web', { ingress: [{ from: [{ podSelector: { matchLabels: { app: 'friend' } } }] }] }),
  object('networking.k8s.io/v1', 'Ingress', 'web', {
    spec: { defaultBackend: { service: { name: 'web', port: { number: 80 } } } },
  }),
  gatewayObject('Gateway', 'web', {
    gatewayClassName: 'balsa',
    listeners: [{ name: 'http', port: 81, protocol: 'HTTP' }],
  }),
  gatewayObject('HTTPRoute', 'web', {
    parentRefs: [{ name: 'web' }],
    rules: [{ backendRefs: [{ name: 'web', port: 80 }] }],
  }),
  object('v1', 'PersistentVolume', 'anywhere', {
    spec: { ...onShare, capacity: { storage: '1Mi' }, hostPath: { path: shared } },
  }),
  claim('anywhere', onShare),
  scriptPod(
    'writer',
    'echo -n x >>/claim/writer; until rm /claim/crash 2>/dev/null; do sleep 1; done',
    {},
    onClaim('anywhere'),
  ),
  web,
  database('old'),
  caller('friend'),
  caller('stranger', { envFrom: [{ secretRef: { name: 'of-stranger' } }] }),
];

const apiPods = async () => JSON.parse(await server.kubectl(['get', 'pods', '-o', 'json'])).items;
const addressesOf = (all) => Object.fromEntries(all.map(({ metadata, status }) => [metadata.name, status.podIP]));
const checkpointed = async () => Object.keys((await new CheckpointFiles(agent.dataDir).readIndex()).objects);
const lines = (name: string) => sharedFile(name).split('\n');
/** Not one of the children that it forks for requests. */
const isWebServer = (pid: number) =>
  commandLineOf(pid)[0] === 'httpd' && /^NSpid:.*\t1$/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
const answer = (starts: string) => `hello one hellotwoweb token ${starts}`;

await t.test('an agent reboots without its server', async (t) => {
  mkdirSync(shared);
  // The agent's host seems to export the directory over NFS.
  mkdirSync('/var/lib/nfs', { recursive: true });
  execFileSync('mount', ['-t', 'tmpfs', 'none', '/var/lib/nfs']);
  t.teardown(() => void execFileSync('umount', ['-l', '/var/lib/nfs']));
  writeFileSync('/var/lib/nfs/etab', `${shared}\t*(rw)\n`);
  server.configure('--role=server');
  await server.start();
  const { token, address } = JSON.parse((await server.balsactl('token', 'create', '-o', 'json')).stdout);
  agent.configure(`--join=${address}`, `--token=${token}`);
  await agent.start();
  await server.apply(...gatewayCrds);
  await server.kubectl(['wait', '--for=condition=Established', 'crds', '--all']);
  await server.apply(...items);
  await server.kubectl(['wait', '--for=condition=Ready', 'pods', '--all', '--timeout=120s']);
  await within('both replicas have started', () => sharedFile('replicas') === 'xx');
  await within('the Service answers', () => lines('friend').includes(answer('x')));
  await server.kubectl(['wait', '--for=condition=Programmed', 'gateway/web', '--timeout=120s']);
  const addresses = addressesOf(await apiPods());
  await within('the checkpoint has all of it', async () => {
    const checkpoint = await openCheckpoint(agent.dataDir, agent.name);
    const { items } = await checkpoint.list(pods, { fieldSelector: `spec.nodeName=${agent.name}` });
    const slices = JSON.stringify(await checkpoint.list(endpointslices));
    const hasPods = items.length === 7 && items.filter(isMarkedToRunTwice).length === 2;
    // Five tokens, four Secrets, three claims, their volumes, and two ConfigMaps with the cluster's CA.
    return hasPods && slices.includes(`"${addresses.web}"`) && (await checkpointed()).length === 17;
  });
  // So that the last changes are written too.
  await agent.stop();

  await cutPower(agent);
  await server.kubectl(['delete', 'pod', 'stranger', 'old', '--force']);
  await server.apply(database('successor'));
  await server.stop();
  const unknownPod = join(agent.dataDir, 'kubelet/pods/not-in-the-checkpoint');
  mkdirSync(unknownPod);
  const callsBefore = lines('stranger').length;
  const ready = agent.start(600_000);
  // It is awaited below; a failure before that must not hide the one that caused it.
  ready.catch(() => undefined);

  await within('a pod reaches the other by its Service name', () => lines('friend').includes(answer('xx')));
  const curl = (host: string) => agent.namespace.exec(['curl', '-fsS', '-m', '5', `http://${host}/`]);
  t.equal((await curl(`${addresses.web}:8080`)).trim(), answer('xx'), 'the pod has its address');
  t.equal((await within('Ingress', () => curl(agent.namespace.address))).trim(), answer('xx'));
  t.equal((await within('Gateway', () => curl(`${agent.namespace.address}:81`))).trim(), answer('xx'));
  const callsSoFar = lines('stranger').length;
  await within('the stranger has tried again', () => lines('stranger').length >= callsSoFar + 2);
  t.same([...new Set(lines('stranger').slice(callsBefore))], ['refused'], 'the NetworkPolicy held from the start');
  t.match(readFileSync(agent.log, 'utf8'), 'the node runs from its checkpoint');
  const hasLogged = (text: RegExp) => within(`the log has ${text}`, () => text.test(readFileSync(agent.log, 'utf8')));
  await hasLogged(/other nodes can mount the volume claim \(this host exports it\)/);
  t.equal(sharedFile('writer'), 'x', 'a pod whose volume other nodes can mount does not start');
  await within('but several replicas start there', () => sharedFile('replicas') === 'xxxx');
  t.ok(existsSync(unknownPod), 'what the checkpoint does not list is kept');

  await within('the deleted database runs again', () => lines('databases').length === 2);

  await server.start();
  await ready;
  await within('its successor starts', () => lines('databases').includes('successor starts'));
  t.strictSame(lines('databases'), ['old starts', 'old starts', 'old ends', 'successor starts'], 'the two never meet');
  await server.kubectl(['delete', 'pod', 'successor', '--force']);
  const running = await within('the statuses are reported', async () => {
    const all = await apiPods();
    return (
      all.every(({ status }) => status.containerStatuses[0].restartCount > 0 && status.containerStatuses[0].ready) &&
      all
    );
  });
  const { writer: _, ...startedOffline } = addressesOf(running);
  t.same(startedOffline, { friend: addresses.friend, web: addresses.web });
  await within(
    'the deleted pod is gone',
    () => !existsSync(join(agent.dataDir, 'cni/networks/balsa', addresses.stranger)),
  );
  await within('its Secret is gone', async () => !(await checkpointed()).includes('secrets default/of-stranger'));
  await within('what the API does not list is removed', () => !existsSync(unknownPod));
  t.same(
    (await apiPods()).map(({ status }) => status.containerStatuses[0].restartCount),
    [1, 1, 1],
    'only the reboot restarted them',
  );

  await server.stop();
  writeFileSync(join(shared, 'crash'), '');
  process.kill(await within('the web server', () => agent.ownProcesses().find(isWebServer)), 'SIGKILL');
  await within('a node that loses its server restarts containers', () => lines('friend').includes(answer('xxx')));
  await hasLogged(/was not moved: (?!the node runs)/);
  t.equal(sharedFile('writer'), 'xx', 'but not on a ReadWriteOnce volume that other nodes can mount');
});
