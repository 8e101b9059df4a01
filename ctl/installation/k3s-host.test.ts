import { existsSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { rootCertificates } from 'node:tls';
import t from 'tap';
import { parse } from 'yaml';
import { temporaryDirectory } from '../../daemon/lib/testing/temporary-directory.ts';
import { k3sHostNotes, planK3sHost } from './k3s-host.ts';
import { k3sCommandOf, k3sVariablesOf } from './k3s-installer.ts';

const scratch = temporaryDirectory(t);
const units = 'etc/systemd/system';
const password = '3f9a1c07be52d846a0e7c9135b2d68f4';
const joinToken = 'abcdef.0123456789abcdef@sha256:00';

/** `@/` in a file stands for the machine's root. k3s's data is in `k3s`, and Balsa's in `data`. */
function machine(start: string, files: Record<string, string> = {}, name = 'k3s') {
  const root = mkdtempSync(join(scratch, 'root-'));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text.replaceAll('@/', `${root}/`));
  };
  const unit = `[Service]\nEnvironment=K3S_DATA_DIR=@/k3s K3S_CONFIG_FILE=@/config.yaml\nEnvironmentFile=-@/%N.env
ExecStartPre=-/sbin/modprobe overlay\nExecStart=/usr/local/bin/k3s ${start}\n`;
  for (const [path, text] of Object.entries({ [`${units}/${name}.service`]: unit, 'config.yaml': '', ...files }))
    write(path, text);
  const install = (words: string, installed = {}) => {
    const command = k3sCommandOf(words.split(' '));
    const plan = planK3sHost({ flags: { dataDir: join(root, 'data') }, command, installed, environment: {}, root });
    const copy = k3sVariablesOf(plan.config, command, plan.copies, false)['BALSA_K3S_CONFIG'];
    plan.copies.write(join(root, 'out'));
    const notes = [...plan.notes, ...plan.copies.writeCarried(join(root, 'out'), () => {})];
    const named = notes
      .map(({ source }) => source.replaceAll(`${root}/`, ''))
      .filter((one) => !/K3S_DATA_DIR|data-dir/.test(one));
    return { ...plan, named, installed: { BALSA_K3S_CONFIG: join(root, 'out', copy) } };
  };
  const out = (path: string): string => join(root, 'out', path.replace('@/', `${root}/`));
  return { root, write, install, out, read: (path: string) => readFileSync(out(path), 'utf8') };
}

t.test('the unit is read as systemd reads it', async (t) => {
  const start = `\\\n  --debug server \\\n\t'--tls-san' \\\n# --docker \\\n\t'a.example' --node-label="a=\${ZONE}" $MORE $UNSET \\
  --kubelet-arg 'eviction-hard=nodefs.available<7%%,imagefs.available<8%' \\\n\nRestart=always`;
  const { config, named } = machine(
    start,
    {
      'edge.env': `ZONE='file'\nMORE="--disable coredns \\\n --tls-san b.example\n --tls-san c.example"\nK3S_NODE_NAME=one\nexport K3S_URL=https://no\n`,
      [`${units}/edge.service.d/a.conf`]: '[Service]\nEnvironment="ZONE=unit" K3S_KUBECONFIG_MODE=640',
      'lib/systemd/system/edge.service.d/a.conf': '[Service]\nNice=1',
    },
    'edge',
  ).install('server');
  t.has(config, { nodeName: 'one', logLevel: 'debug', join: '', k3s: { kubeconfig: { mode: 0o640 } } });
  t.same(
    [config.tlsSan, config.nodeLabel, config.disable],
    [['a.example', 'b.example', 'c.example'], ['a=file'], ['dns']],
  );
  t.same(config.evictionHard, { 'nodefs.available': '7%', 'imagefs.available': '8%' });
  t.same(named, []);
  const replaced = machine('server --node-name a', {
    [`${units}/k3s.service.d/a.conf`]: '[Service]\nExecStart=\nExecStart=/opt/k3s server --tls-san b',
    'k3s.env': 'K3S_NODE_NAME=variable',
    'config.yaml': 'node-name: file',
  });
  t.has(replaced.install('server').config, { nodeName: 'file', tlsSan: ['b'] });
});

t.test('variables move, and the rest is named without its values', async (t) => {
  const { root, install } = machine(
    'server --etcd-s3 --etcd-s3-bucket b --made-up hunter2\nRequiresMountsFor=/hunter2',
    {
      'k3s.env': `https_proxy=http://u:hunter2@proxy\nNO_PROXY=a\nCONTAINERD_HTTP_PROXY=b\nTZ=Asia/Tokyo\nK3S_OTHER=hunter2
AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=hunter2`,
      [`${units}/wrapped.service`]: "[Service]\nExecStart=/bin/sh -c 'k3s server --token hunter2'",
      [`${units}/k3s-backup.service`]: '[Service]\nExecStart=/bin/k3s etcd-snapshot save --name server',
      'etc/init.d/k3s': '',
    },
  );
  const { config, variables, named } = install('server');
  const NO_PROXY = 'a,.svc,.cluster.local,10.42.0.0/16,10.43.0.0/16';
  t.same(variables, { HTTPS_PROXY: 'http://u:hunter2@proxy', NO_PROXY, CONTAINERD_HTTP_PROXY: 'b', TZ: 'Asia/Tokyo' });
  t.same(install('server', { HTTP_PROXY: '', TZ: 'UTC' }).variables, { CONTAINERD_HTTP_PROXY: 'b' });
  t.match(config.k3s.secrets.etcdS3CredentialsFile, 'hunter2');
  t.same(
    named.map((source) => source.replace(/.*[ /]/, '')),
    ['wrapped.service', 'k3s', '--made-up', 'ExecStart', 'K3S_OTHER', 'RequiresMountsFor'],
  );
  t.match(JSON.stringify(k3sHostNotes(root)), /^(?!.*hunter2).*K3S_OTHER/);
  t.same(k3sHostNotes(join(root, 'absent')), []);
});

t.test('the command line says who is first, and how the others join', async (t) => {
  const first = machine('server --server https://a:6443 --datastore-endpoint mysql://db', {
    'k3s.env': 'K3S_URL=https://b:6443',
    'config.yaml': 'server: https://c:6443',
    'k3s/server/token': password,
  }).install('server --server=');
  t.match(first.config, { join: /^$/, k3s: { secrets: { serverTokenFile: /^\w{64}$/ } } });
  t.same(
    [first.named, first.notes.filter(({ isVital }) => isVital)],
    [[`${units}/k3s.service:5: --datastore-endpoint`], []],
  );
  const files = { 'config.yaml': 'token-file: /gone\ncluster-init: true\nnode-name: vip' };
  const other = machine('server --token weak', files).install(`server --server https://vip:6443 --token ${joinToken}`);
  t.match(other.config, { join: /^vip/, token: joinToken });
  t.same(other.named, []);
  const copied = { 'k3s.env': 'K3S_DATASTORE_ENDPOINT=mysql://db', 'config.yaml': 'datastore-endpoint: ""' };
  t.same(machine('server', copied).install('server').named, ['k3s.env: K3S_DATASTORE_ENDPOINT']);
  const vpn = machine('agent --vpn-auth name=tailscale', {}, 'k3s-node');
  t.match(vpn.install('agent').notes.find(({ isVital }) => isVital).reason, 'add --vpn-auth= to');
  t.same(vpn.install('agent --vpn-auth=').named, []);
});

t.test("a script that copies the unit's flags may leave out those that would stop it", async (t) => {
  const { install } = machine('server --node-name n --server https://vip:6443 --vpn-auth name=tailscale --tls-san a');
  for (const words of ['server --node-name n', 'server --cluster-init']) {
    const { config, notes, named } = install(words);
    t.strictSame([config.join, config.tlsSan, notes.filter(({ isVital }) => isVital)], ['', ['a'], []]);
    t.strictSame(named, [`${units}/k3s.service:5: --server`, `${units}/k3s.service:5: --vpn-auth`]);
  }
  t.ok(install('server --server= --tls-san a').notes.some(({ isVital }) => isVital));
});

t.test('repeated flags and repeated installations change nothing', async (t) => {
  const flags =
    'server --cluster-cidr 10.8.0.0/16 --node-taint a=b:NoSchedule --tls-san a,b --node-name n --with-node-id';
  const { install, write, read } = machine(flags, {
    'etc/rancher/node/id': '1f\n',
    'config.yaml': 'cluster-cidr: 10.8.0.0/16',
  });
  const factsOf = ({ config }) => [config.podCidr, config.nodeTaint, config.tlsSan, config.nodeName];
  const expected = ['10.8.0.0/16', ['a=b:NoSchedule'], ['a', 'b'], 'n-1f'];
  t.same(factsOf(install(flags)), expected);
  t.same(parse(read('etc/balsa/k3s/config.yaml'))['tls-san'], ['a,b']);
  const { installed } = install('server');
  write('data/store/file', '');
  t.same(factsOf(install('server', installed)), expected);
  write('old.yaml', 'node-name: old');
  const old = install('server', { BALSA_K3S_CONFIG: installed.BALSA_K3S_CONFIG.replace(/out\/etc.*/, 'old.yaml') });
  t.same([old.config.nodeName, old.named], ['old', [`${units}/k3s.service`]], 'a node of 0.3.0 stays as it is');
});

t.test("each file is k3s's own, copied or named", async (t) => {
  const each = (paths: string) => paths.split(/\s+/).map((path) => `k3s/${path}`);
  const own =
    each(`server/db/state.db server/tls/service.key server/cred/passwd server/manifests/coredns.yaml storage/pvc/a
    agent/containerd/a agent/client-ca.crt agent/etc/crictl.yaml agent/images/k3s-airgap-images-amd64.tar`);
  const others = each(`agent/etc/cni/net.d/00-multus.conf agent/etc/containerd/config.toml.tmpl agent/images/list.txt
    data/cni/multus notes.txt server/manifests/apps/web.yaml server/manifests/traefik.yaml.skip server/tls/server-ca.crt`);
  const { root, install, read, out } = machine(
    'server --kube-apiserver-arg audit-policy-file=@/k3s/server/audit.yaml',
    {
      ...Object.fromEntries([...own, ...others].map((path) => [path, rootCertificates[0]])),
      'k3s/server/audit.yaml': '',
      'k3s/server/static/charts/a.tgz': 'chart',
      'k3s/agent/images/app.tar': 'image',
      'k3s/agent/etc/kubelet.conf.d/00-k3s-defaults.conf': 'cgroupDriver: cgroupfs\nclusterDomain: a',
      'k3s/agent/etc/kubelet.conf.d/50-mine.conf': 'maxPods: 7',
      'k3s/agent/etc/containerd/config-v3.toml.d/a.toml': 'version = 3',
      'k3s/agent/etc/containerd/certs.d/made/hosts.toml': '# File generated by k3s. DO NOT EDIT.\n',
      'k3s/agent/etc/containerd/certs.d/mine/hosts.toml': 'ca = "@/k3s/ca.pem"',
      'k3s/ca.pem': 'CA',
    },
  );
  const { config, named } = install('server');
  t.same([named, config.maxPods], [others, 7]);
  t.same(
    [
      'static/charts/a.tgz',
      'images/app.tar',
      'containerd/config.toml.d/a.toml',
      'containerd/certs.d/mine/hosts.toml',
    ].map((path) => read(`@/data/${path}`)),
    ['chart', 'image', 'version = 3', `ca = "/etc/balsa/k3s/files${root}/k3s/ca.pem"`],
  );
  t.same(
    ['manifests', 'containerd/certs.d/made'].filter((path) => existsSync(out(`@/data/${path}`))),
    [],
  );
  writeFileSync(out('@/data/images/app.tar'), 'newer');
  t.same([install('server').named.at(-1), read('@/data/images/app.tar')], ['k3s/agent/images/app.tar', 'newer']);
});

t.test("static pods move, with Balsa's kubeconfig for k3s's", async (t) => {
  const pod = `spec: {containers: [{env: [{value: "on"}], volumeMounts: [{mountPath: /etc/rancher/k3s/k3s.yaml}]}],
  volumes: [{hostPath: {path: /etc/rancher/k3s/k3s.yaml}}]}`;
  const files = { 'k3s/agent/pod-manifests/vip.yaml': pod };
  for (const { root, install, read } of [
    machine('server', files),
    machine('server --kubelet-arg pod-manifest-path=@/pods', { 'pods/vip.yaml': pod }),
  ]) {
    const { variables, named } = install('server');
    const { spec } = parse(read(`${variables['BALSA_POD_MANIFEST_PATH']}/vip.yaml`), { version: '1.1' });
    t.strictSame(spec, {
      ...parse(pod).spec,
      volumes: [{ hostPath: { path: `${root}/data/admin.kubeconfig`, type: 'File' } }],
    });
    t.same(named, []);
  }
  t.same(machine('agent', files).install('agent').named, [
    'k3s/agent/pod-manifests/vip.yaml: hostPath /etc/rancher/k3s/k3s.yaml',
  ]);
});

t.test("a CNI folder that is a link to k3s's is named", async (t) => {
  const { root, install } = machine('server', { 'opt/cni/.keep': '', 'etc/cni/net.d/.keep': '' });
  symlinkSync(join(root, 'k3s/data/current/bin'), join(root, 'opt/cni/bin'));
  t.strictSame(install('server').named, ['opt/cni/bin']);
});

t.test('a data directory that is a link to another disk is named', async (t) => {
  const { root, install } = machine('server');
  mkdirSync(join(root, 'disk'));
  symlinkSync(join(root, 'disk'), join(root, 'k3s'));
  t.strictSame(install('server').named, ['k3s']);
});
