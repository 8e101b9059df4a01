import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { explanationText } from '../../../ctl/why/text.ts';
import { readKubeconfig, writeKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { issue } from '../../../daemon/transport/tls/certificate.ts';
import {
  demoPod,
  deployment,
  image,
  ingress,
  mounting,
  object,
  policy,
  service,
  shell,
} from '../../harness/manifests.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';
import { gatewayCrds } from '../ingress/gateway-crds.ts';
import { ca, clientObjects, clientQuestions, pair, tlsPort } from './why/client-setups.ts';
import { createFailingStarts } from './why/start-setups.ts';

/** `balsactl why` on what only a real kubelet and runtime say. All set-ups run at once, in one namespace of one node. */
requireRoot();
t.setTimeout(900_000);
t.jobs = 1;

const node = createTestNode(t, '--default-runtime=runc');
const password = 'hunter2-value';
const quickly = { periodSeconds: 1, failureThreshold: 1, timeoutSeconds: 30 };
const probe = (script) => ({ exec: { command: ['sh', '-c', script] }, ...quickly });
const idle = 'trap exit TERM; sleep 9999 & wait';
const withPassword = { env: [{ name: 'PASSWORD', valueFrom: { secretKeyRef: { name: 'login', key: 'password' } } }] };
const to = (name, app, targetPort) => service(name, { selector: { app }, ports: [{ port: 80, targetPort }] });
/** Its `cat` fails, as in an image without one. */
const withoutCat = { env: [{ name: 'PATH', value: '/nowhere' }], command: ['/bin/httpd', '-f', '-p', '8080'] };

/** The object, its one cause, and what that says. */
const broken: readonly (readonly [object, string, RegExp])[] = [
  [
    deployment('crash', shell('echo starting; printf "login $PASSWORD \\033[2J refused\\n"; exit 3', withPassword)),
    'CrashLoop',
    /exit code 3\n[\s\S]*\| {3}starting\n {2}\| {3}login \[secret\] \\u001b\[2J refused\n/,
  ],
  [
    demoPod('hungry', shell('exec tail /dev/zero', { resources: { limits: { memory: '24Mi' } } })),
    'OOMKilled',
    /at its limit of 24Mi/,
  ],
  [
    demoPod('hoarder', {
      ...mounting({ emptyDir: { medium: 'Memory' } }),
      ...shell('exec dd if=/dev/zero of=/data/part bs=64k count=999 oflag=append conv=notrunc', {
        ...mounting({}).container,
        resources: { limits: { memory: '24Mi' } },
      }),
    }),
    'OOMKilled',
    /the files in volume \S+, an emptyDir in memory, hold/,
  ],
  [
    demoPod('sharer', shell('exec dd if=/dev/zero of=/dev/shm/part bs=1M count=65')),
    'CrashLoop',
    /\/dev\/shm, which has 64Mi, is full/,
  ],
  [
    demoPod('typo', { container: { command: ['/bin/serev'] } }),
    'CommandNotFound',
    /\(command: \["\/bin\/serev"\]\).*did you mean \/bin\/serve\?\n.*\| .*serev/,
  ],
  [demoPod('not-a-program', { container: { command: ['/bin'] } }), 'CannotStart', /\/bin is a directory/],
  [
    demoPod('odd-runtime', { runtimeClassName: 'odd' }),
    'SandboxFailed',
    /runtimeClassName: odd.*no handler no-such-handler/,
  ],
  [demoPod('typo-in-script', shell('serev')), 'CommandNotFound', /exit code 127[\s\S]*serev: not found/],
  [
    demoPod('migrate', { initContainers: [{ name: 'schema', image, command: ['sh', '-c', 'echo locked; exit 1'] }] }),
    'CrashLoop',
    /init container schema keeps crashing[\s\S]*locked/,
  ],
  [
    demoPod('unready', { container: { readinessProbe: { httpGet: { path: '/healthz', port: 8080 }, ...quickly } } }),
    'ReadinessProbe',
    /readinessProbe.httpGet.path: \/healthz.*\n.*last output.*404/,
  ],
  [
    demoPod('dead', shell(idle, { livenessProbe: probe('echo deadlock; exit 1') })),
    'LivenessProbe',
    /livenessProbe.exec.command.*\n.*last output.*deadlock/,
  ],
  [
    demoPod('slow', shell(idle, { startupProbe: { tcpSocket: { port: 81 }, ...quickly } })),
    'StartupProbe',
    /is killed because its startup probe fails \(startupProbe.tcpSocket.port: 81\): nothing listens.*\n.*connection refused/,
  ],
  [
    demoPod('unpullable', { container: { image: '127.0.0.1:5999/web:2' } }),
    'ImagePull',
    /connection refused\n.*node can reach it/,
  ],
  [demoPod('root', { securityContext: { runAsNonRoot: true } }), 'RunAsNonRoot', /will run as root/],
  [
    demoPod('unmountable', mounting({ hostPath: { path: '/no/such/directory', type: 'Directory' } })),
    'MountFailed',
    /hostPath.path: \/no\/such\/directory/,
  ],
  [
    demoPod('litter', {
      ...mounting({ emptyDir: { sizeLimit: '1Mi' } }),
      ...shell(`head -c 3000000 /dev/zero >/data/file; ${idle}`, mounting({}).container),
    }),
    'Evicted',
    /evicted it \(volumes\[0\].emptyDir.sizeLimit: 1Mi\).*\n.*exceeds the limit.*\n.*raise that limit/,
  ],
  [demoPod('picky', { nodeSelector: { disk: 'ssd' } }), 'Unschedulable', /lacks the nodeSelector's label disk=ssd/],
  [demoPod('locked-out', mounting({ secret: { secretName: 'none' } })), 'MissingSecret', /Secret none does not exist/],
  [ingress('secure', {}, { tls: [{ secretName: 'none' }] }), 'TLSSecret', /Secret none does not exist/],
  [
    to('web-wrong-port', 'web', 80),
    'TargetPort',
    /targetPort 80, where nothing listens\n.*listens on 8080\n.*program's default.*\n.*\n.*"targetPort":8080/,
  ],
  [to('loopback', 'shy', 8080), 'TargetPort', /listens only on the loopback address/],
  [
    service('wrong-protocol', { selector: { app: 'web' }, ports: [{ port: 80, targetPort: 8080, protocol: 'UDP' }] }),
    'TargetPort',
    /listens only on TCP\n.*set the port's protocol to TCP/,
  ],
  [to('wrong-port-without-cat', 'bare', 81), 'TargetPort', /pod\/bare refuses a connection/],
  [ingress('second', { host: 'web.localhost', name: 'undeclared' }), 'RouteRejected', /PathConflict/],
];

/** No port is declared. */
const healthy = [
  object('v1', 'Secret', 'login', { stringData: { password } }),
  object('node.k8s.io/v1', 'RuntimeClass', 'odd', { handler: 'no-such-handler' }),
  deployment('web'),
  service('web'),
  to('undeclared', 'bare', 8080),
  ingress('first', { host: 'web.localhost' }),
  demoPod('shy', { container: { command: ['httpd', '-f', '-p', '127.0.0.1:8080'] } }),
  // The proxy of the pod's own node is not subject to policies.
  demoPod('guarded'),
  service('guarded'),
  ingress('guarded', { name: 'guarded' }),
  policy('deny', 'guarded', {}),
  demoPod('bare', { container: withoutCat }),
  demoPod('recovered', {
    ...mounting({ emptyDir: {} }),
    ...shell(`[ -e /data/ran ] || { touch /data/ran; exit 1; }; ${idle}`, mounting({}).container),
  }),
];

const rbac = 'rbac.authorization.k8s.io';
const roles = Object.entries({
  narrow: ['services', 'deployments'],
  viewer: ['services', 'ingresses', 'pods', 'events', 'networkpolicies'],
}).flatMap(([name, resources]) => [
  object(`${rbac}/v1`, 'Role', name, { rules: [{ apiGroups: ['*'], resources, verbs: ['get', 'list'] }] }),
  object(`${rbac}/v1`, 'RoleBinding', name, {
    roleRef: { apiGroup: rbac, kind: 'Role', name },
    subjects: [{ apiGroup: rbac, kind: 'User', name }],
  }),
]);

const nameOf = ({ kind, name }) => `${kind}/${name}`;
const expected = new Map(broken.map(([{ kind, metadata }, id, says]) => [nameOf({ kind, ...metadata }), { id, says }]));

await t.test('each set-up has its cause, and the healthy ones have none', async (t) => {
  await node.start();
  await eventually('the ServiceAccount', () => node.kubectl(['get', 'serviceaccount/default']));
  const create = (items, ...flags) =>
    node.kubectl(['create', '-f', '-', ...flags], { input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }) });
  await create([object('v1', 'Namespace', 'clients'), ...gatewayCrds]);
  await create([...roles, ...healthy, ...broken.map(([manifest]) => manifest)]);
  await node.kubectl(['wait', 'crd', '--all', '--for=condition=Established']);
  await eventually('its ServiceAccount', () => node.kubectl(['get', 'serviceaccount/default', '-n', 'clients']));
  await create(clientObjects, '-n', 'clients');

  // An answer about the namespace runs commands in its pods, so the slowest set-ups are awaited with a watch.
  const wait = (...args) => node.kubectl(['wait', ...args, '--timeout=20s']);
  await eventually('the eviction', () => wait('pod/litter', '--for=jsonpath={.status.phase}=Failed'), 300_000);
  await eventually(
    'the last pod',
    () => wait('deployment/lost', '-n', 'clients', '--for=condition=Available'),
    300_000,
  );

  // Containers that crash pass through other states, so each cause has to be seen once.
  const seen = new Map<string, string>();
  const last = await eventually(
    'all causes, and none of the healthy set-ups',
    async () => {
      const { stdout } = await node.balsactl('why', 'namespace/default', '-o', 'json');
      const explanation = JSON.parse(stdout);
      const alarms = [];
      for (const cause of explanation.causes.filter(({ severity }) => severity !== 'note')) {
        const name = nameOf(cause.path[1]);
        const text = explanationText({ ...explanation, causes: [cause] }, false);
        const wanted = expected.get(name);
        if (wanted?.id === cause.id && wanted.says.test(text) && cause.objects.length === 1) seen.set(name, text);
        else if (!seen.has(name)) alarms.push(text);
      }
      const missing = [...expected.keys()].filter((name) => !seen.has(name));
      if (missing.length + alarms.length > 0) throw new Error(`missing: ${missing}\n${alarms.join('')}`);
      return stdout;
    },
    300_000,
    2_000,
  );
  for (const [name, text] of seen) t.notMatch(text, password, `${name}: ${expected.get(name).id}`);
  t.notMatch(last, password);
  // These would keep the node busy with restarts and probes.
  const restless = [
    'hungry',
    'hoarder',
    'sharer',
    'typo',
    'not-a-program',
    'odd-runtime',
    'typo-in-script',
    'migrate',
    'unready',
    'dead',
    'slow',
  ];
  await node.kubectl(['delete', 'pods', ...restless, '--wait=false']);
});

await t.test('a start that fails has a diagnosis', async (t) => (await createFailingStarts(node))(t));

await t.test('an Ingress that works, and a pod that has recovered', async (t) => {
  const ask = (target: string) =>
    eventually(`${target} works`, async () => {
      const { code, stdout } = await node.balsactl('why', target, '--verbose');
      return code === 0 && / (is healthy|has warnings): (ready|served)/.test(stdout) && stdout;
    });
  t.match(
    await ask('ingress/first'),
    new RegExp(
      `^ingress/first is healthy: served at [^]*Checked: GET http://web.localhost/ at ${node.namespace.address}: 200\n`,
    ),
  );
  t.match(await ask('pod/recovered'), /is healthy[\s\S]*Note: container main runs again after exit code 1\n/);

  const [program, ...args] = node.programs.balsactl;
  const hourAhead = '--import=data:text/javascript,const { now } = Date; Date.now = () => now() + 3_600_000;';
  const withWrongClock = (...command: string[]) =>
    node.namespace.exec([program, hourAhead, ...args, `--kubeconfig=${node.kubeconfig}`, ...command]);
  t.match(
    await withWrongClock('why', 'pod/recovered'),
    /is healthy[\s\S]*runs again after exit code 1\n/,
    "the restart is recent by the server's clock, whatever the client's says",
  );
  const minutesAgo = /^(?=.*Scheduled)(.* )?(\d+s|\dm(\d+s)?) /m;
  t.match(await withWrongClock('describe', 'pod/recovered'), minutesAgo);
  t.match(await withWrongClock('events', '--for', 'pod/recovered'), minutesAgo);
});

await t.test('what the caller may not read is not checked, and never absent', async (t) => {
  const [cert, key] = ['crt', 'key'].map((ending) => readFileSync(join(node.dataDir, `pki/ca.${ending}`), 'utf8'));
  const kubeconfigOf = async (user: string) => {
    const pair = await issue({ cert, key }, { commonName: user, usages: ['client'], days: 1 }, new Date());
    const path = join(node.directory, `${user}.kubeconfig`);
    writeFileSync(path, writeKubeconfig('test', user, { ...readKubeconfig(node.kubeconfig), ...pair }));
    return `--kubeconfig=${path}`;
  };
  const [narrow, viewer] = await Promise.all(['narrow', 'viewer'].map(kubeconfigOf));
  const ask = (user: string, target: string) => node.balsactl(user, 'why', target);
  t.match(await ask(narrow, 'service/web'), {
    code: 4,
    stdout: 'service/web could not be checked in full\n\nNot checked: pods in namespace default (forbidden)\n',
  });
  t.match(await ask(narrow, 'deployment/crash'), { code: 4, stdout: /Not checked: replicasets/ });
  t.match(await ask(viewer, 'ingress/secure'), {
    code: 4,
    stdout: /Not checked: secret\/none in[\s\S]*\nNot checked: whether pod\/web-\S+ listens on port 8080 \(forbidden\)/,
  });
  t.match(await ask(viewer, 'service/web'), { code: 0, stdout: /Not checked: GET \S+ at pod\/web-\S+ \(forbidden\)/ });
  await eventuallyMatches(
    t,
    async () => (await ask(viewer, 'pod/locked-out')).stdout,
    /mounted.*\n.*secret "none" not found/,
  );
  t.match(await ask(viewer, 'pod/picky'), { code: 1, stdout: /0\/1 nodes are available[\s\S]*Not checked: nodes/ });
});

await t.test('what a client sees, and the commands that heal it', async (t) => {
  const serve = `https.createServer(${JSON.stringify(pair)}, (_, response) => response.end()).listen(${tlsPort})`;
  const server = spawn(...node.namespace.enter([process.execPath, '-e', serve]), { stdio: 'ignore' });
  t.teardown(() => server.kill());
  const prelude = `export KUBECONFIG=${node.kubeconfig}; balsactl() { ${node.programs.balsactl.join(' ')} "$@"; }`;
  const sh = (line: string) => node.namespace.exec(['sh', '-c', `${prelude}; ${line}`]);
  const answer = (question: string, says: RegExp) =>
    eventually(
      `${question} says ${says}`,
      async () => {
        const text = await sh(`balsactl why ${question} -n clients 2>&1 || true`);
        if (!says.test(text)) throw new Error(text);
        t.pass(`${question}: ${says}`);
        return text;
      },
      120_000,
      1_000,
    );
  for (const [question, says, heals] of clientQuestions) {
    const text = await answer(question, says);
    if (heals) await sh(/Next: .*:\n {4}(.*)/.exec(text)[1]);
  }
  for (const [question, , heals] of clientQuestions) if (heals) await answer(question, /^\S+ is healthy/);

  const caFile = join(node.directory, 'test-ca.crt');
  writeFileSync(caFile, ca.cert);
  t.match(
    await sh(`export NODE_EXTRA_CA_CERTS=${caFile}; balsactl why ingress/safe -n clients --verbose`),
    /is healthy[\s\S]*200, with a trusted certificate/,
  );
});
