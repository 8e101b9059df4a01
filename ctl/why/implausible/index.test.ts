import t from 'tap';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { ranked } from '../conclusion.ts';
import { checkObject } from '../kinds.ts';
import { thoroughFacts } from '../testing/thorough-facts.ts';
import { walkFrom } from '../walk.ts';

const object = (kind, name, rest) => ({ apiVersion: 'v1', kind, metadata: { namespace: 'a', name }, ...rest });
const ready = { ready: true, state: { running: { startedAt: '2020-01-01T00:00:00Z' } } };
const crashed = { state: { terminated: { exitCode: 1 } } };

function podWith(name, status, { container = {}, others = [], ...spec } = {}) {
  const conditions = [{ type: 'Ready', status: status.ready ? 'True' : 'False' }];
  return {
    ...pod(
      name,
      { nodeName: 'n', containers: [{ name: 'main', ...container }, ...others], ...spec },
      { namespace: 'a', labels: { app: name } },
    ),
    apiVersion: 'v1',
    kind: 'Pod',
    status: { phase: 'Running', conditions, containerStatuses: [{ name: 'main', restartCount: 0, ...status }] },
  };
}

const env = (values) => ({
  container: {
    env: Object.entries(values).map(([name, value]) =>
      typeof value === 'string' ? { name, value } : { name, valueFrom: { secretKeyRef: { name: 'login', ...value } } },
    ),
  },
});
const files = (mount = {}, source = {}, container = {}) => ({
  container: { volumeMounts: mount ? [{ name: 'conf', mountPath: '/etc/app', ...mount }] : [], ...container },
  volumes: [{ name: 'conf', configMap: { name: 'files', ...source } }],
});
const account = {
  serviceAccountName: 'robot',
  container: {
    volumeMounts: [{ name: 'kube-api-access-x', mountPath: '/var/run/secrets/kubernetes.io/serviceaccount' }],
  },
};
const binding = (subject, role, namespace?) =>
  object('RoleBinding', 'reader', {
    subjects: [{ kind: 'ServiceAccount', name: subject, namespace }],
    roleRef: { kind: 'Role', name: role },
  });
const role = (rule) =>
  object('Role', 'reader', { rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['list'], ...rule }] });
const refused = 'User "system:serviceaccount:a:robot" is forbidden';

const around = {
  services: [
    object('Service', 'my-db', { spec: { clusterIP: '10.96.0.5', selector: { app: 'db' }, ports: [{ port: 5432 }] } }),
    object('Service', 'empty', { spec: { clusterIP: '10.96.0.6', selector: { app: 'none' }, ports: [{ port: 80 }] } }),
  ],
  secrets: [
    object('Secret', 'login', {
      data: { echoed: btoa('hunter2\n'), password: btoa('swordfish'), username: btoa('annabel') },
    }),
  ],
  configmaps: [
    object('ConfigMap', 'files', { data: { 'app.conf': 'x' } }),
    object('ConfigMap', 'other', { data: { 'db.conf': 'x', LOG_LEVEL: 'info' } }),
  ],
  deployments: [],
  statefulsets: [],
  daemonsets: [],
};

const rewritten = {
  ...around.secrets[0],
  metadata: { namespace: 'a', name: 'login', creationTimestamp: '2021-01-01T00:00:00Z' },
};

/** What is said of a pod whose log has `line`. */
function said(line, status, spec, held = {}) {
  const web = podWith('web', status, spec);
  const pods = [web, podWith('db', ready, env({ POSTGRES_PASSWORD: { key: 'password' } }))];
  const facts = thoroughFacts({ ...around, pods, ...held }, { logTail: (one) => (one === web ? [line] : []) });
  return ranked(walkFrom(web, checkObject, facts))
    .map(({ id, level, summary, next, evidence }) =>
      [`${id === 'MissingService' && level === 'note' ? 'remark' : level}: ${summary}`, next, ...evidence].join(' | '),
    )
    .join('\n');
}

const onlyTheCrash = /^down: container main keeps crashing[^\n]*$/;

const failing: [line: string, spec: object, expected: RegExp, held?: object][] = [
  ['You must specify POSTGRES_PASSWORD to a non-empty value', {}, /^down: .*variable POSTGRES_PASSWORD, which the env/],
  ['DB_NAME: parameter not set', env({ DB_NAEM: 'x' }), /^down: .*rename DB_NAEM to DB_NAME/],
  ['LOG_LEVEL is required', {}, /ConfigMap other has that key, but no envFrom/],
  [
    'API_KEY is required',
    { container: { envFrom: [{ configMapRef: { name: 'x' } }] } },
    onlyTheCrash,
    { configmaps: undefined },
  ],
  ['login failed', env({ PASSWORD: { key: 'echoed' } }), /key echoed of Secret login ends with a newline/],
  ['login failed', env({ DB_PASSWORD: { key: 'password' } }), onlyTheCrash],
  [
    'login failed',
    env({ DB_PASSWORD: { key: 'username' } }),
    /^down: variable DB_PASSWORD has the secretKeyRef key username/,
  ],
  [
    'login failed',
    env({ DB_HOST: 'my-db', DB_PASSWORD: 'guess' }),
    /^(?!.*(guess|swordfish)).*\nnote: .*DB_PASSWORD differs from variable POSTGRES_PASSWORD/,
  ],
  ['bad mode "fsat"', env({ MODE: 'fsat' }), /\nnote: .*mentions fsat, from variable MODE/],
  ['oops', env({ API_URL: 'http://empty/v1' }), /^down: its selector app=none matches no pod/],
  [
    'bad --db-password',
    { container: { args: ['--requirepass', 'hunter3', '--db-password=hunter3'] } },
    /^(?!.*hunter3).*db-password=\(hidden\)/s,
  ],
  ['oops', env({ DB_PORT: 'my-db' }), /^down: variable DB_PORT is my-db, which is not a port/],
  [
    'oops',
    { ...env({ DB_HOST: 'pg:5432' }), others: [{ name: 'pg' }] },
    /^down: its variable DB_HOST names the host pg.*localhost/,
  ],
  ['cannot resolve swordfish', env({ DB_HOST: { key: 'password' } }), /^down: (?!.*swordfish).*names a host/],
  ['cannot open /etc/app/ap.conf', files(), /^down: .*has no file ap.conf; it has app.conf/],
  ["Cannot find module '/etc/app/main.js'", files(), /^down: .*hides all that the image has in \/etc\/app/],
  ['cannot open /etc/app/db.conf', files(), /^down: .*configMap files.*ConfigMap other has the key db.conf/],
  ['cannot open /etc/app/app.conf', files({ mountPath: '/etc/ap' }), /^down: .*has the mountPath \/etc\/ap /],
  [
    'cannot open /etc/app/app.conf',
    files({ mountPath: '/data' }),
    /^down: .*has that file, but has the mountPath \/data/,
  ],
  ['cannot open /etc/app/app.conf', files(null), /^down: .*is not in the volumeMounts of container main/],
  ['oops', { container: { args: ['--name=$(NAME)'] } }, /^down: \$\(NAME\) in its args is not replaced/],
  ['oops', env({ URL: 'x/$(NAME)', NAME: 'y' }), /^down: .*NAME comes after it in env/],
  [
    '--listen-port is required',
    { container: { args: ['--listen-prot=80'] } },
    /^down: .*mentions listen-port.*--listen-prot=80/,
  ],
  ['unknown directive in /etc/app/app.conf:1', files(), /\nnote: .*mentions file .*key app.conf of ConfigMap files/],
  ['bind() to 0.0.0.0:80 failed (13: Permission denied)', {}, /^down: .*port below 1024/],
  ['oops', files({ mountPath: '/etc/app.conf' }), /^down: .*has no subPath/],
  ['permission denied', files({}, { defaultMode: 400 }), /^down: .*defaultMode 400 in decimal, which is 0620/],
  [
    'oops',
    { container: { resources: { limits: { memory: '512m' } } } },
    /limits.memory 512m: m means thousandths.*512Mi/,
  ],
  [
    refused,
    account,
    /^down: the roleRef .* names Role raeder.*did you mean reader/,
    { rolebindings: [binding('robot', 'raeder')], roles: [role()] },
  ],
  [
    refused,
    account,
    /^down: .*no RoleBinding.*subjects ServiceAccount other/,
    { rolebindings: [binding('other', 'reader')], roles: [role()] },
  ],
  [
    refused,
    account,
    /^down: .*has b\/robot in its subjects/,
    { rolebindings: [], serviceaccounts: [], clusterrolebindings: [binding('robot', 'reader', 'b')] },
  ],
  [
    'cannot create dir appendonlydir: Permission denied',
    { ...files(), volumes: [{ name: 'conf', hostPath: { path: '/srv' } }] },
    /^down: .*is the hostPath \/srv/,
  ],
  [
    'WRONGPASS',
    env({ DB_HOST: 'my-db', DB_PASSWORD: { key: 'password' } }),
    /^down: .*key password of Secret login was written.*has run since before/,
    { secrets: [rewritten] },
  ],
  [
    refused,
    account,
    /^down: .*has lsit in its verbs/,
    { rolebindings: [binding('robot', 'reader')], roles: [role({ verbs: ['lsit'] })] },
  ],
  [
    refused,
    account,
    /^down: .*deployments, which are in "apps"/,
    { rolebindings: [binding('robot', 'reader')], roles: [role({ resources: ['deployments'] })] },
  ],
];

const working: [spec: object, expected: RegExp][] = [
  [env({ DB_HOST: 'my-db', DB_PORT: '5432', CACHE_BACKEND: 'redis', SMTP_HOST: 'mail.example.com' }), /^$/],
  [env({ DB_HOST: 'my-bd' }), /^down: its variable DB_HOST names the host my-bd.*did you mean my-db/],
  [
    env({ DB_HOST: 'my-db.a.svc.cluster.local', DB_PORT: '5423' }),
    /^down: .*on port 5423, by variable DB_PORT, but Service my-db has the port 5432/,
  ],
  [env({ DB_HOST: 'my-db.a.scv.cluster.local' }), /did you mean my-db.a.svc.cluster.local/],
  [env({ DB_HOST: 'db.my-db' }), /^down: .*pod\/db has no serviceName/],
  [env({ SITE_URL: 'https://mydb.a' }), /^remark: /],
  [env({ JAEGER_HOST: 'jaeger' }), /^remark: .*has no Service jaeger/],
  [env({ REDIS_URL: 'redis://:$(PASSWORD)@$(HOST)', POSTGRESQL_LOG_HOSTNAME: 'false' }), /^$/],
  [env({ API_URL: 'http://empty/v1' }), /^will-break: its selector app=none matches no pod/],
  [files({}, {}, { args: ['--config=/etc/app/app.conf', '--pid=/etc/app/pid', '/etc/ap/x'] }), /^$/],
  [{ container: { resources: { requests: { memory: '512m' } } } }, /^$/],
];

for (const [line, spec, expected, held] of failing) t.match(said(line, crashed, spec, held), expected, line);
for (const [spec, expected] of working)
  t.match(said('open /etc/app/favicon.ico: no such file', ready, spec), expected, JSON.stringify(spec));

t.test('a field that the API has dropped', async (t) => {
  const saidOf = (sent, stored = {}) => {
    const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify({ spec: sent }) };
    const service = object('Service', 'alias', {
      spec: { type: 'ExternalName', externalName: 'a.example', ...stored },
    });
    service.metadata.annotations = annotations;
    return walkFrom(service, checkObject, thoroughFacts({}))
      .map(({ summary }) => summary)
      .join();
  };
  const sent = { ports: [{ port: 80, targetport: 8080 }] };
  t.match(saidOf(sent), /field spec.ports\[0\].targetport, which the API does not know.*did you mean targetPort/);
  t.equal(saidOf(sent, { ports: [{ port: 80, targetPort: 8080 }] }), '', 'corrected since');
  t.equal(saidOf({ comment: 'harmless' }), '');
});

t.test('the candidates are those of the pod that fails furthest down', async (t) => {
  const pods = [
    podWith('web', crashed, env({ DB_HOST: 'my-db' })),
    podWith('db', crashed, { container: { args: ['1'] } }),
  ];
  const causes = ranked(
    walkFrom(pods[0], checkObject, thoroughFacts({ ...around, pods }, { logTail: () => ['no my-db'] })),
  );
  t.strictSame(
    causes.filter(({ id }) => id === 'Candidates').map(({ objects }) => objects.map(({ name }) => name)),
    [['db']],
  );
});

t.test('pods that all need each other are walked once each', async (t) => {
  const names = Array.from({ length: 12 }, (_, index) => `app${index}`);
  const pods = names.map((name) =>
    podWith(name, ready, env(Object.fromEntries(names.map((one) => [`${one}_URL`, `http://${one}`])))),
  );
  const services = names.map((name) =>
    object('Service', name, { spec: { selector: { app: name }, ports: [{ port: 80 }] } }),
  );
  let visits = 0;
  t.strictSame(walkFrom(pods[0], checkObject, thoroughFacts({ pods, services }), { onVisit: () => visits++ }), []);
  t.ok(visits <= 3 * names.length, `${visits} visits`);
});
