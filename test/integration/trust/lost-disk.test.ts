// Follows "After a lost disk or snapshot" in the security guide, and then tries each credential of that disk.

import { createPrivateKey, randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { decodeJwt, SignJWT } from 'jose';
import t from 'tap';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { readTokenFile } from '../../../daemon/membership/join/token-file.ts';
import { readPair, writePair } from '../../../daemon/pki/pki.ts';
import { readKeyFile } from '../../../daemon/secrets-encryption/key-file.ts';
import { sharedKeys } from '../../../daemon/snapshots/label.ts';
import { issue } from '../../../daemon/transport/tls/certificate.ts';
import { createTestNodes, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(600_000);

const issuer = 'https://issuer.example';
const [server, lost, agent] = createTestNodes(t, 3) as [TestNode, TestNode, TestNode];
const pkiOf = (node: TestNode): string => join(node.dataDir, 'pki');
const read = (...path: string[]): string => readFileSync(join(...path), 'utf8');
const kubectl = (line: string): Promise<string> => server.kubectl(line.split(' '));
const urlOf = (node: TestNode, port: number, path: string): string =>
  `https://${node.namespace.address}:${port}${path}`;
const api = urlOf(server, 6443, '/api');
const kubelet = urlOf(agent, 10250, '/pods');

/** Whether the request succeeds. `ca` verifies the server. */
const opens = (url: string, flags: readonly string[], ca = join(pkiOf(server), 'ca.crt')): Promise<boolean> =>
  server.namespace.exec(['curl', '-fsS', '--noproxy', '*', '--cacert', ca, ...flags, url]).then(
    () => true,
    () => false,
  );
const bearer = (token: string): string[] => ['-H', `Authorization: Bearer ${token}`];
const showing = (name: string): string[] => [
  '--cert',
  join(pkiOf(lost), `${name}.crt`),
  '--key',
  join(pkiOf(lost), `${name}.key`),
];
const legacyToken = async (): Promise<string> => atob(await kubectl('get secret legacy -o jsonpath={.data.token}'));

const tokenFiles = {
  tokenFile: join(server.directory, 'token'),
  serverTokenFile: join(server.directory, 'server-token'),
};
for (const file of Object.values(tokenFiles)) writeFileSync(file, randomBytes(32).toString('hex'), { mode: 0o600 });
function fileToken(role: 'agent' | 'server'): string {
  const { id, secret } = readTokenFile(tokenFiles, role)!;
  return `${id}.${secret}`;
}

await server.start(90_000, [
  `--service-account-issuer=${issuer}`,
  `--token-file=${tokenFiles.tokenFile}`,
  `--server-token-file=${tokenFiles.serverTokenFile}`,
]);
const joinTokens = { server: await server.createToken('server'), agent: await server.createToken() };
const joining = (token: string): string[] => [`--join=${server.namespace.address}`, `--token=${token}`];
await lost.start(90_000, [...joining(joinTokens.server), '--role=server', `--service-account-issuer=${issuer}`]);
await agent.start(90_000, joining(joinTokens.agent));
await kubectl('create clusterrolebinding pods --clusterrole cluster-admin --serviceaccount default:default');
await server.apply(
  {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'legacy', annotations: { 'kubernetes.io/service-account.name': 'default' } },
    type: 'kubernetes.io/service-account-token',
  },
  ...[server, agent].map(({ name }) =>
    pod(name, {
      nodeName: name,
      image: 'balsa.local/demo:v1',
      container: { volumeMounts: [{ name: 'legacy', mountPath: '/legacy' }] },
      volumes: [{ name: 'legacy', secret: { secretName: 'legacy' } }],
    }),
  ),
);
await kubectl('wait --for=condition=Ready pods --all --timeout=100s');

/** The directory of the `kube-api-access` volume of the node's pod. */
async function mountedOn({ name, dataDir }: TestNode): Promise<string> {
  const uid = await kubectl(`get pod ${name} -o jsonpath={.metadata.uid}`);
  const directory = join(dataDir, 'kubelet/pods', uid, 'volumes/kubernetes.io~projected');
  return join(directory, readdirSync(directory)[0]!);
}
const mounted = await Promise.all([server, agent].map(mountedOn));
const podToken = read(mounted[0]!, 'token');

// Unlike the server's own certificates, these do not end with its removal.
for (const ca of ['ca', 'etcd/ca', 'front-proxy-ca']) {
  const request = {
    commonName: 'front-proxy-client',
    organizations: ['system:masters'],
    usages: ['client'] as const,
    days: 1,
  };
  writePair(pkiOf(lost), `${ca}-issued`, await issue(readPair(pkiOf(lost), ca)!, request, new Date()));
}
const signedToken = await new SignJWT({ ...decodeJwt(podToken), iss: 'https://kubernetes.default.svc.cluster.local' })
  .setProtectedHeader({ alg: 'RS256' })
  .sign(createPrivateKey(read(pkiOf(lost), 'sa.key')));
const oldLegacyToken = await legacyToken();
const oldKubeconfig = [`--kubeconfig=${lost.kubeconfig}`, `--server=${urlOf(server, 6443, '')}`];
const atStore = (port: number, name: string) => () =>
  opens(urlOf(server, port, '/version'), [...showing(name), '--no-fail'], join(pkiOf(server), 'etcd/ca.crt'));

const credentials: Record<string, () => Promise<boolean>> = {
  'admin.kubeconfig': async () => (await server.tryKubectl(['get', 'pods', ...oldKubeconfig])).code === 0,
  'the CA, at the API': () => opens(api, showing('ca-issued')),
  'the CA, at the control port': () => opens(urlOf(server, 6440, '/'), [...showing('ca-issued'), '--no-fail']),
  'the CA, at a kubelet': () => opens(kubelet, showing('ca-issued')),
  "the store's CA, as a client": atStore(2379, 'etcd/ca-issued'),
  "the store's CA, as a peer": atStore(2380, 'etcd/ca-issued'),
  "the front proxy's CA": () => opens(api, [...showing('front-proxy-ca-issued'), '-H', 'X-Remote-User: jane']),
  "the server's certificate for kubelets": () => opens(kubelet, showing('apiserver-kubelet-client')),
  "the server's node certificate": () => opens(api, showing('kubelet')),
  'the key of tokens': () => opens(api, bearer(signedToken)),
  'the key of tokens, at a kubelet': () => opens(kubelet, bearer(signedToken)),
  "a pod's token": () => opens(api, bearer(podToken)),
  "a Secret's token": () => opens(api, bearer(oldLegacyToken)),
  'a server token': () => opens(api, bearer(joinTokens.server.split('@')[0]!)),
  'an agent token': () => opens(api, bearer(joinTokens.agent.split('@')[0]!)),
  'the secret of --token-file': () => opens(api, bearer(fileToken('agent'))),
  'the secret of --server-token-file': () => opens(api, bearer(fileToken('server'))),
  'the key of Secrets': async () =>
    (await server.balsactl('secrets-encrypt', 'status')).stdout.includes(readKeyFile(lost.dataDir).active),
};

await t.test('every credential works at first', async (t) => {
  t.equal(decodeJwt(podToken).iss, issuer);
  const snapshotKeys = sharedKeys(pkiOf(server)).filter(({ path }) => path.endsWith('.key'));
  t.same(
    snapshotKeys.map(({ path }) => path),
    ['ca.key', 'etcd/ca.key', 'front-proxy-ca.key', 'sa.key'],
    'a snapshot holds no key that is not tried here',
  );
  for (const [name, works] of Object.entries(credentials)) t.ok(await works(), name);
});

await t.test("the guide's commands run, and pods reach the API throughout", async (t) => {
  const guide = readFileSync(new URL('../../../docs/guide/security.md', import.meta.url), 'utf8');
  const section = /^## After a lost disk or snapshot$.*?^## /ms.exec(guide)![0];
  let isWatching = true;
  void opens(urlOf(server, 6443, '/api/v1/secrets?watch=true'), showing('ca-issued')).then(() => {
    isWatching = false;
  });
  let [isRunning, failures] = [true, 0];
  const pods = mounted.map(async (directory) => {
    for (; isRunning; await delay(300))
      if (!(await opens(api, bearer(read(directory, 'token')), join(directory, 'ca.crt')))) failures++;
  });
  for (const [, command = ''] of section.matchAll(/^ {4,}balsactl (.*?)(?: +#.*)?$/gm)) {
    if (command === 'ca rotate') t.ok(isWatching);
    const { code, stderr } = await server.balsactl(...command.replace('<name>', lost.name).split(' '));
    t.equal(code, 0, `${command} ${stderr}`);
  }
  isRunning = false;
  await Promise.all(pods);
  t.equal(failures, 0);
  await eventually('the end of a watch that began with an old certificate', async () => !isWatching);
});

await t.test('no credential works afterwards', async (t) => {
  for (const [name, works] of Object.entries(credentials)) t.notOk(await works(), name);
});

await t.test('the cluster works, and its store holds no private key', async (t) => {
  const token = await legacyToken();
  t.ok(await opens(api, bearer(token)), "the Secret's new token");
  t.equal(await kubectl(`exec ${agent.name} -- cat /legacy/token`), token);
  t.ok(await opens(api, bearer(token), join(pkiOf(lost), 'ca.crt')), 'a program that has read ca.crt only once');
  const withOldCa = [
    '--kubeconfig=/dev/null',
    oldKubeconfig[1]!,
    `--certificate-authority=${join(pkiOf(lost), 'ca.crt')}`,
  ];
  t.match(await server.tryKubectl(['get', 'pods', ...withOldCa, `--token=${token}`]), { code: 0 }, 'also one in Go');
  for (const directory of mounted) t.equal(read(directory, 'ca.crt'), read(pkiOf(server), 'ca.crt'));
  const { items } = JSON.parse(await kubectl('get secrets -A -o json'));
  t.notMatch(items.flatMap(({ data = {} }) => Object.values<string>(data).map(atob)).join(), 'PRIVATE KEY');
});
