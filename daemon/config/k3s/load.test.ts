import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t from 'tap';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { loadConfig } from '../config.ts';
import { splitK3sCommand } from './command-line.ts';
import { checkK3sNotes, describeNote } from './load.ts';
import { translateK3sArguments } from './translate.ts';

const root = temporaryDirectory(t);
const password = '3f9a1c07be52d846a0e7c9135b2d68f4';

/** `@` in a file stands for its directory. */
function load(text, { files = {}, flags = {}, words = [], environment = {} } = {}) {
  const directory = mkdtempSync(join(root, 'case-'));
  for (const [name, content] of Object.entries({ 'config.yaml': text, ...files })) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content.replaceAll('@/', `${directory}/`));
  }
  const { k3s } = splitK3sCommand(words, () => false);
  const own = { k3sConfig: join(directory, 'config.yaml'), dataDir: join(directory, 'data'), k3s, ...flags };
  // Not this machine's k3s, if it has one.
  const config = loadConfig(own, { K3S_DATA_DIR: join(directory, 'k3s'), ...environment });
  const said = config.k3s.notes.filter(({ source }) => source !== 'K3S_DATA_DIR');
  return { ...config, directory, notes: said.map((note) => describeNote(note).replaceAll(`${directory}/`, '')) };
}

t.test('drop-ins, flags and variables combine as in k3s', async (t) => {
  const config = load(
    'tls-san: a.example,b.example\nnode-label: [one=1]\nnode-name: File\ndisable: traefik\ni: 10.0.0.5\n',
    {
      files: {
        'config.yaml.d/20.YML': 'node-label+: three=3\n',
        'config.yaml.d/10.yaml': 'node-label: [two=2]\ntls-san+: [c.example]\ndisable-kube-proxy: yes\n',
        'config.yaml.d/30.bak': 'node-name: ignored\n',
        'registries.yaml': '',
      },
      words: ['server', '--disable', 'servicelb,coredns', '--disable-scheduler', '--disable-helm-controller=false'],
      environment: { K3S_NODE_NAME: 'variable', K3S_KUBECONFIG_MODE: '640' },
    },
  );
  t.same(config.tlsSan, ['a.example', 'b.example', 'c.example']);
  t.same(config.nodeLabel, ['two=2', 'three=3']);
  t.same([...config.disable].sort(), ['dns', 'gateway', 'ingress', 'load-balancer', 'proxy', 'scheduler']);
  t.has(config, { nodeName: 'file', nodeIp: '10.0.0.5', privateRegistry: join(config.directory, 'registries.yaml') });
  t.equal(config.k3s.kubeconfig.mode, 0o640);
  t.same(config.notes, []);
  for (const mode of ['0644', '644', '"0644"'])
    t.equal(load(`write-kubeconfig-mode: ${mode}`).k3s.kubeconfig.mode, 0o644);
});

t.test("Balsa's own options win, and its lists add", async (t) => {
  const config = load('node-name: a\ndisable: [coredns]', { flags: { nodeName: 'b', disable: 'helm' } });
  t.same([config.nodeName, config.disable], ['b', ['dns', 'helm']]);
  t.same(splitK3sCommand(['--role', 'server'], (word) => word === '--role').k3s, undefined);
  t.same(splitK3sCommand(['--data-dir=/a', 'agent', '-d', '/b', '--max-pods', '9'], () => false).words, [
    '--data-dir=/a',
    '--max-pods',
    '9',
  ]);
  t.equal(
    loadConfig({ dataDir: root }, { K3S_URL: 'https://10.0.0.1:6443' }).join,
    '',
    'variables alone change nothing',
  );
});

t.test("only a new cluster gets k3s's defaults", async (t) => {
  t.has(load(''), {
    podCidr: '10.42.0.0/16',
    serviceCidr: '10.43.0.0/16',
    clusterDns: '10.43.0.10',
    anonymousAuth: false,
  });
  const existing = load('', { files: { 'data/store/file': '' } });
  t.has(existing, { podCidr: '10.244.0.0/16', serviceCidr: '10.96.0.0/12', anonymousAuth: true });
  t.equal(existing.evictionHard['nodefs.available'], '10%');
});

t.test('the role and the server to join', async (t) => {
  const server = 'server: https://[fd00::1]:6443\n';
  t.has(load(server), { role: ['agent'], join: '[fd00::1]' });
  t.same(load(`${server}cluster-init: true`).role, ['server', 'agent']);
  t.same(load(server, { words: ['server', '--disable-agent'] }).role, ['server']);
  t.same(load(`${server}disable: traefik`, { words: ['agent'] }).notes, [
    'config.yaml:2: disable: not honoured: only a server reads it, as in k3s',
  ]);
  t.equal(load('server: https://10.0.0.1:6443\ncluster-init: true\nnode-ip: 10.0.0.1').join, '');
  t.equal(load(`${server}cluster-init: true`, { files: { 'data/store/file': '' } }).join, '');
});

t.test('a token becomes a secret for each role', async (t) => {
  const { secrets } = load(`token: ${password}`).k3s;
  // Nodes of different releases must agree on these.
  t.same(secrets, {
    tokenFile: '8f6c6fdf3df69831b8764bded4ef7b12561c4a4ac86caf6136758a8372b0dc61',
    serverTokenFile: '6ddfdc285b773b571b6f520a2b7e944c4c519d0a1de9f877cfcb9c1b67edca2f',
  });
  const agent = (token) => load('', { environment: { K3S_URL: 'https://a:6443', K3S_TOKEN: token } });
  const secure = `K10${'0'.repeat(64)}::server:${password}`;
  t.same(agent(secure).k3s.secrets, { tokenFile: secrets.tokenFile });
  t.same(load('', { files: { 'k3s/server/token': `${secure}\n` } }).k3s.secrets, secrets, 'that of the k3s before');
  const apart = load(`token: ${password}\nagent-token-file: "@/file"`, { files: { file: `other${password}` } }).k3s
    .secrets;
  t.same([apart.serverTokenFile === secrets.serverTokenFile, apart.tokenFile === secrets.tokenFile], [true, false]);
  t.equal(agent('abcdef.0123456789abcdef@sha256:00').token, 'abcdef.0123456789abcdef@sha256:00');
  for (const [token, reason] of [
    ['hunter2', /too weak/],
    [`K10${'0'.repeat(64)}::abcdef.hunter2hunter2hu`, /k3s token create/],
  ]) {
    t.same(agent(token).k3s.secrets, {});
    t.match(agent(token).notes, [reason]);
    t.notMatch(agent(token).notes.join(), 'hunter2');
  }
});

t.test('the times for a lost node', async (t) => {
  const config = load(`kubelet-arg: node-status-update-frequency=4s
kube-apiserver-arg: [default-not-ready-toleration-seconds=20, default-unreachable-toleration-seconds=0]
kube-controller-manager-arg: [node-monitor-period=2s, pod-eviction-timeout=5s]`);
  t.has(config, { nodeStatusUpdateFrequency: 4000, nodeMonitorPeriod: 2000 });
  t.has(config, { defaultNotReadyTolerationSeconds: 20, defaultUnreachableTolerationSeconds: 0 });
  t.match(config.notes, [/pod-eviction-timeout: not honoured.*default-unreachable-toleration-seconds/]);
});

t.test("the flags of components, and the kubelet's file", async (t) => {
  const config = load(
    `kubelet-arg: [config=@/kubelet.yaml, --max-pods=200, "eviction-hard=memory.available<1Gi,containerfs.available<1%", cgroup-driver=systemd,
  "node-labels=a=b", read-only-port=0, cloud-provider=external, "eviction-minimum-reclaim=nodefs.available=1Gi"]
kube-apiserver-arg: ["enable-admission-plugins=AlwaysPullImages,PodSecurityPolicy", oidc-client-id=id, made-up=hunter2]
kube-controller-manager-arg: node-monitor-grace-period=20s
kube-proxy-arg: [proxy-mode=iptables, 'nodeport-addresses=10.0.0.0/8,primary']
etcd-arg: quota-backend-bytes=1`,
    {
      files: {
        'kubelet.yaml': `kind: KubeletConfiguration\nmaxPods: 5\npodPidsLimit: -1\nimageGCHighThresholdPercent: 90\nsystemReserved: {cpu: 1}
registerWithTaints: [{key: k, effect: NoSchedule}]\nauthentication: {anonymous: {enabled: false}}\ncpuManagerPolicy: static`,
      },
    },
  );
  t.has(config, {
    maxPods: 200,
    imageGcHighThreshold: 90,
    systemReserved: { cpu: '1' },
    nodeTaint: ['k=:NoSchedule'],
    nodeLabel: ['a=b'],
  });
  t.has(config, { cloudProvider: 'none', oidcClientId: 'id', nodeMonitorGracePeriod: 20_000, proxyMode: 'iptables' });
  t.same(config.nodeportAddresses, ['10.0.0.0/8', 'primary']);
  t.same([config.evictionHard, config.enableAdmissionPlugins], [{ 'memory.available': '1Gi' }, ['AlwaysPullImages']]);
  t.same(config.notes, [
    'kubelet.yaml:8: cpuManagerPolicy: not honoured: Balsa has no such setting',
    'config.yaml:1: kubelet-arg eviction-hard: not honoured: containerfs.available: Balsa lacks it',
    'config.yaml:3: kube-apiserver-arg enable-admission-plugins: not honoured: PodSecurityPolicy: Balsa lacks it',
    'config.yaml:3: kube-apiserver-arg made-up: not honoured: Balsa has no such setting',
    'config.yaml:6: etcd-arg quota-backend-bytes: not honoured: Balsa has no such setting',
  ]);
  t.equal(load('disable-cloud-controller: true\nkubelet-arg: cloud-provider=external').cloudProvider, 'external');
});

t.test('values are taken as typed', async (t) => {
  for (const name of ['007', '1.10', '1e3', '0x1f', 'yes']) {
    t.equal(load(`node-name: ${name}`).nodeName, name);
    t.match(load(`node-name: ${name}`).notes, [/takes it as typed/]);
  }
  const digits = '9081726354091827364509182736451234567890';
  t.same(load(`token: ${digits}`).k3s.settings.get('token')[0].text, digits);
  t.same(
    load('node-name: "007"\nhttps-listen-port: 6444\ndebug: Yes\nwrite-kubeconfig-mode: 0644\ntoken: ~').notes,
    [],
  );
});

t.test('snapshots', async (t) => {
  const hours = { '0 */6 * * *': 6, '30 2 * * *': 24, '0 0,12 * * *': 12, '0 3 * * SUN': 168, '@every 90m': 1.5 };
  for (const [cron, every] of Object.entries(hours))
    t.same(
      load(`etcd-snapshot-schedule-cron: "${cron}"`).k3s.schedule,
      { everySeconds: every * 3600, cron: cron.startsWith('@') ? '' : cron },
      cron,
    );
  for (const cron of ['0 2 * * mon-fri', '@yearly', 'CRON_TZ=Asia/Tokyo 0 3 * * *']) {
    const { k3s, notes } = load(`etcd-snapshot-schedule-cron: "${cron}"`);
    t.same([k3s.schedule.cron, notes], [cron, []]);
  }
  t.match(load('etcd-snapshot-schedule-cron: 0 25 * * *').notes, [/above maximum/]);
  const s3 =
    'etcd-s3-bucket: b\netcd-s3-endpoint: minio:9000\netcd-s3-insecure: true\netcd-s3-access-key: id\netcd-s3-secret-key: key\n';
  t.has(load(`${s3}etcd-s3: true`), { etcdS3Bucket: 'b', etcdS3Endpoint: 'http://minio:9000', notes: { length: 0 } });
  t.match(load(s3), { etcdS3Bucket: /^$/, notes: [/no snapshot goes to S3: etcd-s3 is not true/] });
});

t.test("nothing is written into k3s's directories", async (t) => {
  symlinkSync('/etc', join(root, 'link'));
  const config =
    load(`data-dir: /mnt/k3s\ndefault-local-storage-path: /mnt/k3s/storage\netcd-snapshot-dir: ${root}/link/rancher/k3s/a
kube-apiserver-arg: audit-log-path=/var/lib/rancher/k3s/server/logs/audit.log`);
  t.same([config.k3s.localPath, config.k3s.schedule, config.auditLogPath], [undefined, undefined, '']);
  t.equal(config.notes.length, 4);
  t.equal(load('default-local-storage-path: /mnt/volumes/').k3s.localPath, '/mnt/volumes/balsa');
  t.throws(() => load('data-dir: /mnt/k3s', { flags: { dataDir: '/mnt/k3s/balsa' } }), /that directory is k3s's/);
  t.throws(() => loadConfig({ dataDir: '/var/lib/rancher/k3s' }, {}), /that directory is k3s's/);
});

t.test('a key stops the start only if ignoring it would be unsafe', async (t) => {
  const start = (text) => checkK3sNotes(load(text).k3s, () => {});
  for (const text of [
    'datastore-endpoint: postgres://user:hunter2@db/k3s',
    'vpn-auth: name=tailscale,joinKey=hunter2',
    'server: http://user:hunter2@host',
    'flannel-iface: absent0',
    'flannel-backend: wiregaurd',
    'kube-apiserver-arg: authorization-mode=ABAC',
    'kube-apiserver-arg: enable-admission-plugins=ImagePolicyWebhook',
  ])
    t.throws(() => start(text), { message: /^(?!.*hunter2).*config.yaml:1: .*cannot be ignored/ }, text);
  t.doesNotThrow(() =>
    start(
      'selinux: true\nrootless: false\nmade-up: {a: 1}\nnode-label: node-role.kubernetes.io/a=b\nkubelet-arg: max-pods=many',
    ),
  );
  t.throws(() => load('node-label:\n  - a: b'), /config.yaml:1: node-label: expected text/);
  t.throws(() => loadConfig({ k3sConfig: join(root, 'absent') }, {}), /--k3s-config: cannot read/);
});

t.test("a Node's annotation gives flags, without tokens", async (t) => {
  const words = [
    'server',
    '--cluster-init',
    'true',
    '--token',
    '********',
    '--disable',
    'traefik',
    '--selinux',
    '--enable-pprof',
    '--kubelet-arg',
    'max-pods=9',
  ];
  t.same(translateK3sArguments(words), {
    flags: ['--selinux=true', '--max-pods=9', '--disable=ingress,gateway'],
    notes: [{ source: '--enable-pprof', reason: 'balsad is not a Go program' }],
  });
});

t.test("the user's files in k3s's data directory are named, since Balsa does not read them", async (t) => {
  const notesOf = (...names) => load('', { files: Object.fromEntries(names.map((name) => [`k3s/${name}`, ''])) }).notes;
  t.same(notesOf('server/manifests/coredns.yaml', 'agent/pod-manifests/.haproxy.yaml.swp'), []);
  t.match(notesOf('server/manifests/mine.yaml', 'agent/pod-manifests/haproxy.yaml').reverse(), [
    /^k3s\/server\/manifests\/mine.yaml: not honoured: .*after the import/,
    /^k3s\/agent\/pod-manifests\/haproxy.yaml: not honoured: .*static pods.*--pod-manifest-path/,
  ]);
});
