// balsactl is the same user as kubectl with the same kubeconfig, and `balsactl access` writes kubeconfigs for both.

import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo, connect as connectTcp } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { startCluster } from 'balsa/testing';
import t from 'tap';
import { WebSocket } from 'ws';
import { parse, stringify } from 'yaml';
import { apiOf } from '../../../ctl/client/api-client.ts';
import { connect } from '../../../ctl/client/connection.ts';
import { whoAmI } from '../../../ctl/client/who-am-i.ts';
import { subprotocol } from '../../../ctl/console/protocol.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { readKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { root } from '../../docs/pages.ts';
import { compileCache } from '../../harness/compile-cache.ts';
import { eventually } from '../../harness/test-node.ts';

t.setTimeout(600_000);
const v1 = 'client.authentication.k8s.io/v1';
const jwt = `e30.${Buffer.from('{"exp":9999999999}').toString('base64url')}.eA`;
const [annToken, bobToken] = ['ann-7f3a9c1e', 'bob-5d2b8e4f'];
const directory = t.testdir({
  'tokens.csv': `${annToken},ann,1,system:masters\n${bobToken},bob,2\n${jwt},olga,3\n`,
  none: {},
  kube: { token: `${bobToken}\n`, empty: '' },
});
const at = (name: string): string => join(directory, name);
const script = `#!/bin/sh\nprintf '%s\\n' "$KUBERNETES_EXEC_INFO" >> '${at('runs')}'\nprintf %s "$REPLY"\n`;
writeFileSync(at('kube/plugin'), script, { mode: 0o755 });

const cluster = await startCluster({ nodes: 0, config: { tokenAuthFile: at('tokens.csv') } });
t.teardown(() => cluster.stop());
const original = parse(cluster.kubeconfig);
const adminUser = original.users[0].user;
const admin = readKubeconfig(cluster.kubeconfigPath);
const adminPair = { clientCertificateData: admin.cert, clientKeyData: admin.key };

const bundle = join(root, 'dist/balsactl.js');
const optionsFor = (kubeconfig: string) => ({
  cwd: directory,
  env: { ...compileCache, PATH: process.env['PATH'], HOME: directory, GOGC: 'off', KUBECONFIG: kubeconfig },
});
const runner =
  (program: string, ...first: string[]) =>
  (words: string, kubeconfig = cluster.kubeconfigPath) =>
    new Promise<{ code: unknown; out: string; err: string }>((resolve) =>
      execFile(program, [...first, ...words.split(' ')], optionsFor(kubeconfig), (error, out, err) =>
        resolve({ code: error?.code ?? 0, out, err }),
      ).stdin.end(),
    );
const kubectl = runner('kubectl');
const balsactl = runner(process.execPath, bundle);

function kubeconfigWith(user: object, ofCluster: object = {}): string {
  const users = [{ ...original.users[0], user }];
  const clusters = [{ ...original.clusters[0], cluster: { ...original.clusters[0].cluster, ...ofCluster } }];
  writeFileSync(at('kube/config'), stringify({ ...original, users, clusters }));
  return at('kube/config');
}

const reply = (status: object, apiVersion = v1): string =>
  JSON.stringify({ apiVersion, kind: 'ExecCredential', status });
const exec = (status: object, changes: object = {}, apiVersion = v1) => ({
  exec: {
    apiVersion,
    command: './plugin',
    interactiveMode: 'Never',
    env: [{ name: 'REPLY', value: reply(status, apiVersion) }],
    ...changes,
  },
});
const annPlugin = (changes: object = {}) => exec({ token: annToken }, changes);
const pluginRuns = (): unknown[] =>
  readFileSync(at('runs'), 'utf8')
    .trim()
    .split(/\n+/)
    .map((line) => JSON.parse(line));

/** Returns the user with its groups, or the error's message. */
async function userOfBalsactl(kubeconfig: string): Promise<unknown> {
  try {
    using client = connect({ kubeconfig });
    const review = await apiOf(client).create(resources.selfsubjectreviews, { metadata: {} });
    return review.status.userInfo;
  } catch (error) {
    return errorMessage(error);
  }
}
const adminName = JSON.parse((await kubectl('auth whoami -o json')).out).status.userInfo.username;

t.test('both programs are the same user, or both fail', async (t) => {
  t.setTimeout(600_000);
  const cases: Record<string, [user: object, nameOrError: string | RegExp, cluster?: object]> = {
    token: [{ token: annToken }, 'ann', { 'tls-server-name': 'kubernetes' }],
    'a relative tokenFile, before the token': [{ tokenFile: 'token', token: annToken }, 'bob'],
    'a token, as the tokenFile is missing': [{ tokenFile: 'absent', token: annToken }, 'ann'],
    'a certificate, before the token': [{ ...adminUser, token: bobToken }, adminName],
    'a token, before the plugin': [{ ...annPlugin(), token: bobToken }, 'bob'],
    'a plugin of v1beta1': [exec({ token: annToken }, { interactiveMode: null, args: null }, `${v1}beta1`), 'ann'],
    "a plugin's certificate": [exec(adminPair), adminName],
    oidc: [
      {
        'auth-provider': {
          name: 'oidc',
          config: { 'idp-issuer-url': admin.server, 'client-id': 'c', 'id-token': jwt },
        },
      },
      'olga',
    ],
    as: [
      {
        ...adminUser,
        as: 'eve',
        'as-uid': '7',
        'as-groups': ['a', 'b, c'],
        'as-user-extra': { scope: ['read', 'write'] },
      },
      'eve',
    ],
    'as, without the right': [{ token: bobToken, as: 'ann' }, /cannot impersonate/],
    'as-groups alone': [{ token: annToken, 'as-groups': ['a'] }, /config:\d+: as must name a user/],
    'a wrong token': [{ token: 'wrong' }, /the server refuses the token/],
    'an empty tokenFile': [{ tokenFile: 'empty' }, /^cannot use .*kube\/empty is empty$/],
    'a password': [{ username: 'ann', password: annToken }, /has a password/],
    'v1 without interactiveMode': [annPlugin({ interactiveMode: undefined }), /interactiveMode must be/],
    'a reply of another version': [annPlugin({ apiVersion: `${v1}beta1` }), /did not print an ExecCredential/],
    'a missing plugin': [annPlugin({ command: 'plugin', installHint: 'ask Ann' }), /not installed\nhint: ask Ann/],
    'a failing plugin': [annPlugin({ command: 'false' }), /failed with exit code 1/],
  };
  for (const [name, [user, expected, ofCluster]] of Object.entries(cases)) {
    const kubeconfig = kubeconfigWith(user, ofCluster);
    const ours = await userOfBalsactl(kubeconfig);
    const theirs = await kubectl('auth whoami -o json', kubeconfig);
    if (expected instanceof RegExp) t.match([ours, theirs.code], [expected, 1], name);
    else if (t.equal(theirs.err, '', name)) {
      const { userInfo } = JSON.parse(theirs.out).status;
      t.same([userInfo.username, ours], [expected, userInfo], name);
    }
  }
  const insecure = { 'certificate-authority-data': undefined, 'insecure-skip-tls-verify': true };
  t.match(await userOfBalsactl(kubeconfigWith({ token: annToken }, insecure)), /only to a verified server/);
});

t.test('a plugin gets the same request from both, also from merged files', async (t) => {
  const extensions = [
    ...original.clusters[0].cluster.extensions,
    { name: 'client.authentication.k8s.io/exec', extension: { audience: 'a' } },
  ];
  writeFileSync(at('first'), stringify({ 'current-context': original['current-context'] }));
  const files = `${at('first')}:${kubeconfigWith(annPlugin({ provideClusterInfo: true }), { extensions })}`;
  for (const program of [kubectl, balsactl]) t.match(await program('get ns default', files), { code: 0 });
  t.strictSame(pluginRuns().at(-1), pluginRuns().at(-2));
  t.match((await balsactl('get ns', kubeconfigWith(annPlugin({ interactiveMode: 'Always' })))).err, /not a terminal/);
});

t.test("proxy-url leads to the API's port", async (t) => {
  const asked: unknown[] = [];
  const { host, hostname, port } = new URL(admin.server);
  const proxy = createServer().on('connect', ({ url }, socket) => {
    asked.push(url);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    // A test cluster's control API has only its own port.
    pipeline(socket, connectTcp(admin.controlPort ?? Number(port), hostname), socket, () => {});
  });
  await once(proxy.listen(0, '127.0.0.1').unref(), 'listening');
  const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  t.match(await userOfBalsactl(kubeconfigWith({ token: annToken }, { 'proxy-url': url })), { username: 'ann' });
  t.same(asked, [host]);
});

t.test('a name that is taken is told from a conflict', async (t) => {
  using client = connect({ kubeconfig: cluster.kubeconfigPath });
  const api = apiOf(client);
  const taken = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { namespace: 'default', name: 'taken' } };
  const first = await api.create(resources.configmaps, taken);
  await api.update(resources.configmaps, { ...first, data: { a: 'b' } });

  await t.rejects(api.create(resources.configmaps, taken), { code: 409, reason: 'AlreadyExists' });
  const conflict = await api.update(resources.configmaps, first).catch((error) => error);
  t.strictSame([conflict.reason, conflict.grpcError.reason], ['Conflict', 'Conflict']);
});

t.test('one client outlives a refused token, an expired certificate and a failed login', async (t) => {
  const give = (status: object) => writeFileSync(at('reply'), reply(status));
  give({ token: 'revoked' });
  using client = connect({ kubeconfig: kubeconfigWith(annPlugin({ command: 'cat', args: [at('reply')] })) });
  await t.rejects(whoAmI(client), /refuses the token.*the exec plugin cat gave/s);
  give({ ...adminPair, expirationTimestamp: new Date() });
  t.equal(await whoAmI(client), adminName);

  const becomes = (outcome: RegExp) =>
    eventually(String(outcome), async () => outcome.test(await whoAmI(client).catch(errorMessage)));
  give({ token: bobToken, expirationTimestamp: new Date() });
  await becomes(/^bob$/);
  give({});
  await becomes(/^cannot use .* must print a token/);
  give({ token: annToken });
  await becomes(/^ann$/);
});

t.test('a support bundle logs in once, and hides the token', async (t) => {
  using client = connect({ kubeconfig: cluster.kubeconfigPath });
  const event = {
    metadata: { namespace: 'default', name: 'quote' },
    involvedObject: { namespace: 'default' },
    type: 'Warning',
    message: `saw ${annToken} here`,
  };
  await apiOf(client).create(resources.events, event);
  const before = pluginRuns().length;
  await balsactl(
    `support-bundle bundle.tgz --data-dir ${at('none')} --run-dir ${at('none')}`,
    kubeconfigWith(annPlugin()),
  );
  const content = execFileSync('tar', ['-xzOf', at('bundle.tgz')], { encoding: 'utf8' });
  t.match(content, 'saw <hidden> here');
  t.notMatch(content, annToken);
  t.match(String(execFileSync('tar', ['-tzf', at('bundle.tgz')])), 'cluster/status.txt');
  t.equal(pluginRuns().length, before + 1);
});

const jane = at('jane.kubeconfig');
const objects = async () => (await kubectl('get sa,rolebinding -n shop -o name')).out;

t.test('a grant works in its namespace, with both programs and the console', async (t) => {
  await kubectl('create namespace shop');
  t.match(await balsactl('access grant jane -n shop --role edit --ttl 30d'), {
    code: 0,
    out: /role edit in namespace shop/,
  });
  t.equal(statSync(jane).mode & 0o777, 0o600);
  const { exp, iat } = JSON.parse(Buffer.from(readKubeconfig(jane).token.split('.')[1], 'base64url').toString());
  t.equal(exp - iat, 30 * 86_400);
  t.match(await kubectl('create configmap hers', jane), { code: 0 });
  t.match(await balsactl('get configmaps', jane), { code: 0, out: /hers/ });
  t.match(await balsactl('get configmaps -n default', jane), { code: 4 });

  const child = spawn(process.execPath, [bundle, 'console', '--no-open'], optionsFor(jane));
  t.teardown(() => child.kill());
  const { origin, host, hash } = new URL(String(await once(child.stdout, 'data')));
  const headers = { origin, authorization: `Bearer ${hash.replace('#token=', '')}` };
  const { session } = JSON.parse(await (await fetch(`${origin}/session`, { method: 'POST', headers })).text());
  const socket = new WebSocket(`ws://${host}/streams/cluster`, [subprotocol, session], { origin });
  t.match(String(await once(socket, 'message')), 'system:serviceaccount:shop:jane');
  socket.terminate();
});

t.test('a refused command changes nothing', async (t) => {
  for (const account of ['app', 'forged']) await kubectl(`create sa ${account}`, jane);
  await kubectl('label sa forged balsa.io/access=granted', jane);
  const before = await objects();
  for (const [words, err, kubeconfig] of [
    ['grant app --role view', /did not create it/],
    ['revoke app', /stays.*has no grant/s],
    ['grant forged --role admin', /a part of an earlier grant/],
    ['grant jane --role edit', /jane.kubeconfig exists/],
    ['grant jane --role admin --to -', /already has the ClusterRole edit/],
    ['grant joe --role role/edit', /there is no Role edit/],
    ['grant joe --role view --to absent/file', /absent\/file/],
    ['grant joe --role admin', /forbidden/, jane],
  ] as const)
    t.match(await balsactl(`access ${words} -n shop`, kubeconfig), { code: /[134]/, out: /^$/, err }, words);
  t.equal(await objects(), before);
});

t.test('revoking ends all tokens of a grant for good, and leaves other bindings', async (t) => {
  await kubectl('create rolebinding more -n shop --clusterrole view --serviceaccount shop:jane');
  const renewed = await balsactl('access grant jane -n shop --role edit --to - --address https://cluster.test:6443');
  t.match(renewed, { out: /cluster.test:6443\n +tls-server-name: kubernetes/, err: /binding more also gives jane/ });
  writeFileSync(at('renewed'), renewed.out.replaceAll('https://cluster.test:6443', admin.server));
  for (const file of [jane, at('renewed')]) t.match(await kubectl('get configmaps', file), { code: 0 });

  await kubectl('label sa jane balsa.io/access-', jane);
  t.match(await balsactl('access revoke jane -n shop'), { code: 0 });
  t.match(await objects(), /^(?!.*jane).*\/more/s);
  t.match(await balsactl('access grant jane -n shop --role view --to -'), { code: 0 });
  t.match(await balsactl('get configmaps', jane), { code: 4, err: /refuses the token/ });
  t.match(await kubectl('get configmaps', at('renewed')), { code: 1, err: /logged in/ });
});

const enforce = 'pod-security.kubernetes.io/enforce';
const labelsOf = async (namespace: string) =>
  JSON.parse((await kubectl(`get ns ${namespace} -o json`)).out).metadata.labels;
const withHostPid = '--overrides={"spec":{"hostPID":true}}';

t.test('a grant that can make pods keeps them off the nodes, also one of 0.6.0 that is renewed', async (t) => {
  await kubectl('create namespace lab');
  t.match(await balsactl('access grant reader -n lab --role view --to -'), { code: 0 });
  t.notOk((await labelsOf('lab'))[enforce]);

  const kim = at('kim.kubeconfig');
  t.match(await balsactl('access grant kim -n lab --role admin'), { code: 0, err: /now has the label/ });
  await eventually('an ordinary pod', async () => (await kubectl('run plain --image=a', kim)).code === 0);
  t.match((await kubectl(`run host --image=a ${withHostPid}`, kim)).err, 'violates PodSecurity "baseline');
  const critical = '--overrides={"spec":{"priorityClassName":"system-node-critical"}}';
  t.match((await kubectl(`run first --image=a ${critical}`, kim)).err, /quota: balsa-access/);
  for (const words of [`label namespace lab ${enforce}-`, 'delete namespace lab', 'delete quota balsa-access'])
    t.match((await kubectl(words, kim)).err, /Forbidden/, words);
  t.match(await balsactl('access grant friend -n lab --role edit --to -', kim), { code: 0 });

  await kubectl(`label namespace lab ${enforce}-`);
  t.match((await balsactl('status')).out, 'The grant of kim is not confined to namespace lab');
  t.match(await balsactl('access grant other -n lab --role edit --to -', kim), {
    code: 1,
    err: /ask an administrator/,
  });
  t.match(await balsactl('access grant kim -n lab --role admin --to -'), { code: 0 });
  t.notMatch((await balsactl('status')).out, 'is not confined');
});

t.test('a grant names what would lead out of the namespace, and changes nothing', async (t) => {
  await kubectl('create namespace tools');
  await kubectl(`label namespace tools ${enforce}=privileged`);
  await kubectl('create clusterrolebinding operator --clusterrole view --serviceaccount tools:operator');
  await kubectl('create cronjob nightly -n tools --image=a --schedule=@daily');
  const template = '{"spec":{"jobTemplate":{"spec":{"template":{"spec":{"hostNetwork":true}}}}}}';
  await kubectl(`patch cronjob nightly -n tools -p ${template}`);
  await eventually('a pod', async () => (await kubectl(`run host -n tools --image=a ${withHostPid}`)).code === 0);

  const { code, err } = await balsactl('access grant kim -n tools --role cluster-admin --to -');
  t.equal(code, 1);
  for (const named of ['=privileged', 'cluster-admin may', 'serviceaccount/operator', 'cronjob/nightly', 'pod/host'])
    t.match(err, named);
  t.match(await balsactl('access grant kim -n kube-system --role edit --to -'), { code: 1, err: /whole cluster/ });

  await kubectl('create namespace empty');
  t.match(await balsactl('access grant kim -n empty --role edit --to absent/file'), { code: 1 });
  t.notMatch((await kubectl('get sa,rolebinding,quota -n empty -o name')).out, /kim|balsa-access/);
  t.notOk((await labelsOf('empty'))[enforce]);
});

t.test("a grant keeps the cluster's stricter default, and refuses what is exempt", async (t) => {
  const configuration = {
    apiVersion: 'pod-security.admission.config.k8s.io/v1',
    kind: 'PodSecurityConfiguration',
    defaults: { enforce: 'restricted' },
    exemptions: { namespaces: ['exempt'], usernames: [adminName], runtimeClasses: ['free'] },
  };
  const plugins = [{ name: 'PodSecurity', configuration }];
  const file = at('admission.yaml');
  writeFileSync(file, stringify({ apiVersion: 'apiserver.config.k8s.io/v1', kind: 'AdmissionConfiguration', plugins }));
  const strict = await startCluster({ nodes: 0, config: { admissionControlConfigFile: file } });
  t.teardown(() => strict.stop());
  const grantIn = async (namespace: string) => {
    await kubectl(`create namespace ${namespace}`, strict.kubeconfigPath);
    return balsactl(`access grant kim -n ${namespace} --role edit --to -`, strict.kubeconfigPath);
  };

  t.match(await grantIn('shop'), { code: 0 });
  t.match((await kubectl('get ns shop --show-labels', strict.kubeconfigPath)).out, `${enforce}=restricted`);
  t.match(await grantIn('exempt'), { code: 1, err: /exempts namespace exempt/ });

  const free = { apiVersion: 'node.k8s.io/v1', kind: 'RuntimeClass', metadata: { name: 'free' }, handler: 'free' };
  writeFileSync(at('class.yaml'), stringify(free));
  await kubectl('apply -f class.yaml', strict.kubeconfigPath);
  t.match(await grantIn('lab'), { code: 1, err: /exempts runtimeclass\/free/ });
});
