import { createPrivateKey, X509Certificate } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { JoinAgentRequest, JoinService } from '../../../proto/generated/balsa/join/v1/join.ts';
import { encryptionSetting } from '../../apimachinery/balsa/network-encryption.ts';
import { externalAddressesAnnotation } from '../../apimachinery/balsa/server-addresses.ts';
import type { Node, Secret } from '../../apimachinery/types/core-v1.ts';
import { configmaps, endpointslices, nodes, secrets } from '../../apimachinery/types/resources.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { configFromArguments } from '../../config/config.ts';
import { readMembership, withMembership, writeMembership } from '../../data-directory/membership-file.ts';
import { createLogger } from '../../lib/logger.ts';
import { until } from '../../lib/testing/eventually.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { loadOrCreatePki, readPair } from '../../pki/pki.ts';
import { RemovedNodes, revokeCertificatesOf } from '../../pki/removed-nodes.ts';
import { kubeletCertificateMetrics } from '../../pki/testing/kubelet-certificate-metrics.ts';
import { checkApiServerIdentity } from '../../transport/tls/api-server-identity.ts';
import { createCa, createSigningRequest, sign } from '../../transport/tls/certificate.ts';
import { clockProblem } from './admit-node.ts';
import { openAgentPki } from './agent-pki.ts';
import { apiServersOf } from './api-servers.ts';
import { admittedRole } from './bootstrap-tokens.ts';
import { callJoinServer } from './join-call.ts';
import { joinedCluster } from './join-client.ts';
import { startJoinServer } from './join-server.ts';
import { startMembershipCheck } from './membership-check.ts';
import { caHash, formatToken, parseToken } from './token.ts';

const logger = createLogger('test', 'silent');
const day = 86_400_000;
const hash = 'ab'.repeat(32);
const inOneHour = (): string => new Date(Date.now() + 3_600_000).toISOString();

function tokenSecret(change: Record<string, string> = {}, type = 'bootstrap.kubernetes.io/token'): Secret {
  const fields = {
    'token-id': 'abc123',
    'token-secret': '0123456789abcdef',
    'usage-bootstrap-authentication': 'true',
    'auth-extra-groups': 'system:bootstrappers:balsa:agent',
    expiration: inOneHour(),
    ...change,
  };
  const data = Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [name, Buffer.from(value).toString('base64')]),
  );
  return { metadata: { name: 'bootstrap-token-abc123', namespace: 'kube-system' }, type, data };
}

t.test('a token survives being written and read; what is none is refused without being shown', async (t) => {
  const token = { id: 'abc123', secret: '0123456789abcdef', caHash: hash };
  t.same(parseToken(`${formatToken(token)}\n`), token);
  for (const text of ['', 'abc123.0123456789abcdef', formatToken(token).toUpperCase(), `${formatToken(token)}0`]) {
    const error = t.throws(() => parseToken(text), /not of the form/) as Error;
    t.notOk(text !== '' && error.message.includes(text));
  }
});

t.test('a token admits only while it is known, right, in time and meant for this', async (t) => {
  const good = 'abc123.0123456789abcdef';
  const role = async (secret: Secret, token = good) => {
    const client = new FakeClient();
    await client.create(secrets, secret);
    return (await admittedRole(client, token))?.role;
  };
  t.equal(await role(tokenSecret()), 'agent');
  t.equal(await role(tokenSecret({ 'auth-extra-groups': 'system:bootstrappers:balsa:server' })), 'server');
  t.equal(await role(tokenSecret({ 'auth-extra-groups': 'system:bootstrappers:kubeadm:default-node-token' })), '');
  t.equal(await role(tokenSecret(), 'abc123.0123456789abcdee'), undefined);
  t.equal(await role(tokenSecret(), 'abc124.0123456789abcdef'), undefined);
  t.equal(await role(tokenSecret(), '../x'), undefined);
  t.equal(await role(tokenSecret({ expiration: '2020-01-01T00:00:00Z' })), undefined);
  t.equal(await role(tokenSecret({ expiration: 'some day' })), undefined);
  t.equal(await role(tokenSecret({ 'usage-bootstrap-authentication': 'false' })), undefined);
  t.equal(await role(tokenSecret({ 'token-id': 'zzz999' })), undefined);
  t.equal(await role(tokenSecret({}, 'Opaque')), undefined);
});

t.test('a request is signed for its key alone', async (t) => {
  const authority = await createCa('kubernetes', new Date());
  const { csr, key } = await createSigningRequest('system:masters');
  const leaf = { commonName: 'system:node:n2', organizations: ['system:nodes'], usages: ['client'] as const, days: 1 };
  const certificate = new X509Certificate(await sign(authority, csr, leaf, new Date()));
  t.equal(certificate.subject, 'O=system:nodes\nCN=system:node:n2');
  t.ok(certificate.verify(new X509Certificate(authority.cert).publicKey));
  t.notOk(certificate.ca);
  t.match(key, /PRIVATE KEY/);
  const der = Buffer.from(csr.replace(/-----.*-----|\s/g, ''), 'base64');
  der[der.length - 1] = (der[der.length - 1] ?? 0) ^ 1;
  const forged = `-----BEGIN CERTIFICATE REQUEST-----\n${der.toString('base64')}\n-----END CERTIFICATE REQUEST-----\n`;
  await t.rejects(sign(authority, forged, leaf, new Date()), /not signed by its own key/);
});

t.test('an agent joins by its token, once, and is refused what is another’s', async (t) => {
  const directory = temporaryDirectory(t);
  const serverConfig = configFromArguments([
    ...['--data-dir', join(directory, 'server'), '--node-name', 'n1', '--node-ip', '10.9.8.1'],
    ...['--pod-cidr', '10.50.0.0/16', '--cluster-domain', 'test.local', '--disable', 'dns,proxy'],
  ]);
  const pki = await loadOrCreatePki(serverConfig);
  const client = new FakeClient();
  await client.create(secrets, tokenSecret());
  const informers = createSharedInformers(client, logger);
  t.teardown(() => informers.stop());
  const removedNodes = new RemovedNodes(join(directory, 'removed-nodes.json'), logger);
  removedNodes.follow(informers);
  await informers.start();
  const server = await startJoinServer({
    listen: { host: '127.0.0.1', port: 0 },
    config: serverConfig,
    pki,
    client,
    removedNodes,
    store: { store: { members: async () => [{ name: 'n9', peerUrls: ['https://10.9.8.9:2380'] }] } } as never,
    logger,
  });
  t.teardown(() => server.stop());
  const servers = [`https://127.0.0.1:${server.port}`];
  const token = formatToken({
    id: 'abc123',
    secret: '0123456789abcdef',
    caHash: caHash(new X509Certificate(pki.cas.ca.cert)),
  });
  const ofServer = tokenSecret({ 'token-id': 'srv123', 'auth-extra-groups': 'system:bootstrappers:balsa:server' });
  await client.create(secrets, { ...ofServer, metadata: { namespace: 'kube-system', name: 'bootstrap-token-srv123' } });
  const tooOld = JoinAgentRequest.create({ token: 'abc123.0123456789abcdef', version: '0.5.0' });
  await t.rejects(
    callJoinServer({ host: '127.0.0.1', port: server.port }, pki.cas.ca.cert, (call) =>
      call(JoinService.joinAgent, tooOld),
    ),
    /0\.5\.0 is too old .* upgrade it to 0\.6 first/,
  );
  let agents = 0;
  const attempt = (name: string, address: string, with_: string, ...flags: string[]) => {
    const dataDir = join(directory, `agent-${agents++}`);
    const named = ['--data-dir', dataDir, '--node-name', name, '--node-ip', address];
    const joining = ['--join', `127.0.0.1:${server.port}`, '--token', with_];
    const config = configFromArguments([...named, ...joining, ...flags]);
    return { dataDir, named, join: () => joinedCluster(config, logger) };
  };

  const first = attempt('n2', '10.9.8.2', token);
  const { dataDir, named } = first;
  const joined = await first.join();
  t.match(joined, {
    role: ['agent'],
    apiServers: ['https://10.9.8.1:6443'],
    settings: { podCidr: '10.50.0.0/16', clusterDomain: 'test.local', nodePortRange: { from: 30000, to: 32767 } },
  });
  t.same(withMembership(configFromArguments(named), joined).disable, ['dns', 'proxy'], "the server's --disable");
  t.same(withMembership(configFromArguments([...named, '--disable', '']), joined).disable, []);
  for (const file of readdirSync(dataDir, { recursive: true, withFileTypes: true }))
    if (file.isFile()) t.equal(statSync(join(file.parentPath, file.name)).mode & 0o777, 0o600, file.name);
  t.notOk(readdirSync(join(dataDir, 'pki')).includes('ca.key'), 'the authority’s key stays with the servers');
  t.same(await joinedCluster(configFromArguments(named), logger), joined, 'a restart needs no token');
  writeMembership(dataDir, { ...joined, joinPort: 6441 });
  t.strictSame(readMembership(dataDir), { ...joined, joinPort: 6441 }, 'a file that names the join port opens');
  writeMembership(dataDir, joined);
  const roleWarnings: string[] = [];
  const recording = Object.assign(createLogger('test', 'silent'), { warn: (line: string) => roleWarnings.push(line) });
  for (const flags of [[], ['--join=n1'], ['--join=n1', '--role=server,agent']])
    t.same(await joinedCluster(configFromArguments([...named, ...flags]), recording), joined);
  t.equal(roleWarnings.length, 1);
  t.match(roleWarnings[0], /--role is ignored.*balsad rejoin <server> --role server,agent/);
  const renamed = configFromArguments([...named, '--node-name', 'n7']);
  await t.rejects(joinedCluster(renamed, logger), /joined its cluster with the nodeName n2/);
  const moved = configFromArguments([...named.slice(0, 4), '--node-ip', '10.9.8.77']);
  t.same(await joinedCluster(moved, logger), { ...joined, nodeIp: '10.9.8.77' }, 'an address is no identity');

  const agent = await openAgentPki({ dataDir, nodeName: 'n2', servers, logger });
  const { kubelet, 'kube-proxy': proxy } = agent.pairs;
  const old = { kubelet: kubelet.cert, proxy: proxy.cert };
  let told = 0;
  agent.renewals(() => told++);
  await agent.renew(new Date(Date.now() + 30 * day));
  t.equal(kubelet.cert, old.kubelet, 'two thirds of its time are left');
  await agent.renew(new Date(Date.now() + 70 * day));
  t.equal(told, 1);
  t.not(proxy.cert, old.proxy);
  const renewed = new X509Certificate(kubelet.cert);
  t.match(renewed.subject, /^OU=n2\nO=system:nodes\nCN=system:node:n2$/);
  t.equal(renewed.checkIP('10.9.8.2'), '10.9.8.2');
  t.ok(renewed.checkPrivateKey(createPrivateKey(kubelet.key)));
  Object.assign(serverConfig, { tlsSan: ['10.9.8.2'], apiAddress: '10.9.8.100' });
  Object.assign(pki, await loadOrCreatePki(serverConfig));
  await t.resolves(agent.renew(new Date(Date.now() + 70 * day)), 'also once its address is in --tls-san');
  await t.rejects(attempt('n8', '10.9.8.100', token).join(), /10.9.8.100 is the cluster's --api-address/);
  let isRevoked = false;
  const settings = {};
  let [answers, connections] = [0, 0];
  const onConnection = (): void => void connections++;
  subscribe('net.server.socket', onConnection);
  const removal = Promise.withResolvers<boolean>();
  const checkMembership = startMembershipCheck({
    pair: kubelet,
    ca: () => agent.ca,
    servers: async () => servers,
    everyMs: 10,
    onRanges: () => answers++,
    onSettings: (values) => Object.assign(settings, values),
    onRemoved: () => removal.resolve(isRevoked),
    logger,
  });
  t.teardown(() => checkMembership.stop());
  await until(() => answers >= 5);
  unsubscribe('net.server.socket', onConnection);
  t.ok(connections > 0 && connections < 5, 'membership checks reuse their connection');
  checkMembership.onTold({ podCidr: '', serviceCidr: '', storedSettings: '{"isTold":true}' }, 0);
  await until(() => 'isTold' in settings);
  checkMembership.onTold(undefined, 0);
  // Removed later than its certificate was issued, which counts whole seconds.
  isRevoked = true;
  await revokeCertificatesOf(client, 'n2', new Date(Date.now() + 2000));
  const late = new Date(Date.now() + 70 * day);
  const refusal = async () => agent.renew(late).then(() => '', String);
  await until(async () => (await refusal()) !== '');
  t.match(await refusal(), /the node n2 was removed from the cluster/);
  t.equal(await removal.promise, true, 'the node is told, and not before');
  await agent.stop();

  const ready: Node = {
    metadata: { name: 'n3' },
    spec: { podCIDR: '10.50.0.0/24' },
    status: {
      conditions: [{ type: 'Ready', status: 'True' }],
      addresses: [{ type: 'InternalIP', address: '10.9.8.3' }],
    },
  };
  client.seed(nodes, ready);
  const annotations = { [externalAddressesAnnotation]: '10.9.8.9=203.0.113.9' };
  const metadata = { namespace: 'default', name: 'kubernetes', annotations };
  await client.create(endpointslices, { metadata, addressType: 'IPv4', endpoints: [] });
  const wrongHash = token.replace(/[0-9a-f]{64}$/, hash);
  const cases: readonly [ReturnType<typeof attempt>, RegExp][] = [
    [attempt('n1', '10.9.8.4', token), /the name n1 is a server's/],
    [attempt('kubernetes.default.svc', '10.9.8.4', token), /is a server's/],
    [attempt('n9', '10.9.8.4', token), /the name n9 is a server's/],
    [attempt('n9', '10.9.8.4', token.replace('abc123', 'srv123'), '--role', 'server'), /the name n9 is a server's/],
    [attempt('balsa-control', '10.9.8.4', token), /is a server's/],
    [attempt('n4', '10.9.8.1', token), /the address 10\.9\.8\.1 is a server's/],
    [attempt('n4', '10.9.8.3', token), /the address 10\.9\.8\.3 is that of the node n3.*balsactl node remove n3/],
    [attempt('n4', '::ffff:10.9.8.3', token), /is that of the node n3/],
    [attempt('n4', '10.9.8.9', token), /the address 10\.9\.8\.9 is that of the server n9.*balsactl node remove n9/],
    [attempt('n4', '203.0.113.9', token), /is the --node-external-ip of the server at 10\.9\.8\.9/],
    [attempt('n3', '10.9.8.3', token), /a node n3 is in the cluster and Ready.*balsactl node remove n3/],
    [attempt('n4', '10.9.8.4', token, '--role', 'server'), /this token is for an agent/],
    [attempt('n4', '10.9.8.4', token.replace('abc123', 'abc124')), /not known or has expired/],
    [attempt('n4', '10.9.8.4', wrongHash), /the hash of its CA differs\. Nothing was sent to it/],
    [attempt('n4', '10.9.8.4', ''), /--join needs a --token/],
  ];
  for (const [{ dataDir: refused, join: failing }, message] of cases) {
    await t.rejects(failing(), message);
    t.throws(() => readdirSync(join(refused, 'pki')), { code: 'ENOENT' });
  }

  const namedLikeServer = attempt('10.9.8.1', '10.9.8.6', token);
  await namedLikeServer.join();
  const serving = new X509Certificate(readPair(join(namedLikeServer.dataDir, 'pki'), 'kubelet')!.cert);
  t.equal(serving.subjectAltName, 'IP Address:10.9.8.6', 'a name is not certified as an address');
  t.match(checkApiServerIdentity('10.9.8.6', serving.toLegacyObject()), { message: /is no API server/ });
  const ofApi = new X509Certificate(pki.leaves.apiserver.cert).toLegacyObject();
  t.equal(checkApiServerIdentity('10.9.8.1', ofApi), undefined);
  t.match(checkApiServerIdentity('10.9.8.6', ofApi), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });

  const stolen = attempt('n6', '10.9.8.16', token);
  await stolen.join();
  const renewing = await openAgentPki({ dataDir: stolen.dataDir, nodeName: 'n6', servers, logger });
  t.teardown(() => renewing.stop());
  await informers.stop();
  await revokeCertificatesOf(client, 'n6');
  const { renewalErrors } = await kubeletCertificateMetrics();
  await t.rejects(renewing.renew(late), /n6 was removed/, 'before this server has heard of the removal');
  t.strictSame(await kubeletCertificateMetrics(), {
    daysLeft: [90, 90],
    renewalErrors: renewalErrors.map((count) => count + 1),
  });

  const warnings = t.capture(logger, 'warn');
  await attempt('n4', '10.50.0.7', token).join();
  t.match(JSON.stringify(warnings.args()), 'is in the pod range 10.50.0.0/24 of the node n3');
  await client.create(configmaps, { metadata: { ...encryptionSetting }, data: { encryption: 'wireguard' } });
  await t.rejects(attempt('n5', '10.50.5.7', token).join(), /drops plain text/);
  await client.create(nodes, { metadata: { name: 'n5' }, spec: { podCIDR: '10.50.5.0/24' } });
  for (const [secret, role] of [
    [token, 'agent'],
    [token.replace('abc123', 'srv123'), 'server'],
  ])
    await t.rejects(
      attempt('n5', '10.50.5.7', secret, '--role', role).join(),
      /a node n5 is in the cluster already.*balsactl node remove n5/,
      `a token does not give a new ${role} the name of a NotReady node`,
    );
});

t.test("a slice that only has the label of the API's Service names no server", async (t) => {
  const slice = (name: string, address: string) => ({
    metadata: { name, labels: { 'kubernetes.io/service-name': 'kubernetes' } },
    addressType: 'IPv4',
    endpoints: [{ addresses: [address] }],
  });
  t.strictSame(apiServersOf([slice('kubernetes', '10.9.8.1'), slice('kubernetes-x7k2p', '10.42.0.5')]), [
    'https://10.9.8.1:6443',
  ]);
});

t.test('a node is told when its clock is wrong', async (t) => {
  const now = Date.parse('2026-05-01T12:00:00Z');
  const told = (seconds: number) => clockProblem(BigInt(now / 1000 + seconds), now);
  t.equal(told(-299), undefined);
  t.equal(told(300), undefined);
  t.match(told(-7200), /clock is 2h0m0s behind this server's: set it/);
  t.match(told(301), /clock is 5m1s ahead of this server's/);
});

t.test('a token of k3s is named', async (t) => {
  t.throws(() => parseToken('K10::server:password'), /a token of k3s/);
});
