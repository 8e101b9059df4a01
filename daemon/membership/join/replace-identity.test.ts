import { X509Certificate } from 'node:crypto';
import fs, { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { nodes, secrets } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { configFromArguments } from '../../config/config.ts';
import { readMembership } from '../../data-directory/membership-file.ts';
import { createLogger } from '../../lib/logger.ts';
import { beforeFileCall, failWith } from '../../lib/testing/file-faults.ts';
import { loadOrCreatePki, writePair } from '../../pki/pki.ts';
import { isRevokedInStore, RemovedNodes, revokeCertificatesOf } from '../../pki/removed-nodes.ts';
import { finishReplacement } from '../../snapshots/replace-state.ts';
import { requestCertificates, signCertificates } from './agent-certificates.ts';
import { openAgentPki } from './agent-pki.ts';
import { tokenSecret } from './bootstrap-tokens.ts';
import { joinedCluster } from './join-client.ts';
import { startJoinServer } from './join-server.ts';
import { awaitAdmission, rejoinConfig, rejoinToken, replaceIdentity } from './replace-identity.ts';
import { caHash, formatToken } from './token.ts';

const logger = createLogger('test', 'silent');
const root = t.testdir();
const flagsOf = (directory: string, n: number) => [
  `--data-dir=${join(root, directory)}`,
  `--node-name=n${n}`,
  `--node-ip=10.9.8.${n}`,
];
const serverConfig = configFromArguments([...flagsOf('server', 1), '--tls-san=n6,10.9.8.6']);
const pki = await loadOrCreatePki(serverConfig);
const client = new FakeClient();
const member = (n: number) => ({
  id: BigInt(n),
  name: `n${n}`,
  peerUrls: [`https://10.9.8.${n}:2380`],
  isLearner: false,
});
const raft = { members: [member(1)], areUp: true };
const membership = {
  areUp: async () => raft.areUp,
  async remove(id: bigint) {
    raft.members = raft.members.filter((each) => each.id !== id);
  },
  add: async (peerUrls: string[]) =>
    raft.members[raft.members.push({ id: 99n, name: '', peerUrls, isLearner: true }) - 1],
};
const server = await startJoinServer({
  listen: { host: '127.0.0.1', port: 0 },
  config: serverConfig,
  pki,
  client,
  removedNodes: new RemovedNodes(join(root, 'removed-nodes.json'), logger),
  store: { clusterId: 7n, membership, store: { members: async () => raft.members } },
  logger,
});
t.teardown(() => server.stop());

const tokens = {};
for (const [role, id] of Object.entries({ agent: 'agent1', server: 'server' })) {
  const token = { id, secret: '0123456789abcdef', caHash: caHash(new X509Certificate(pki.cas.ca.cert)) };
  await client.create(secrets, tokenSecret(role, token, {}));
  tokens[role] = `--token=${formatToken(token)}`;
}

const configOf = (flags: string[]) => configFromArguments([`--join=127.0.0.1:${server.port}`, ...flags]);

function setReady(n: number, status: string) {
  const addresses = [{ type: 'InternalIP', address: `10.9.8.${n}` }];
  client.seed(nodes, { metadata: { name: `n${n}` }, status: { conditions: [{ type: 'Ready', status }], addresses } });
}

/** An agent that has joined, and is Ready. */
async function agent(n: number) {
  const flags = flagsOf(`n${n}`, n);
  await joinedCluster(configOf([...flags, tokens.agent]), logger);
  setReady(n, 'True');
  return { flags, at: (path = '') => join(root, `n${n}`, path) };
}

async function rejoin(
  flags: string[],
  onWait = (text: string): void => {
    throw new Error(text);
  },
) {
  const config = rejoinConfig(configOf(flags));
  const token = await rejoinToken(config);
  await awaitAdmission(config, token, onWait);
  return replaceIdentity(config, token);
}

const openCertificates = (n: number) =>
  openAgentPki({
    dataDir: join(root, `n${n}`),
    nodeName: `n${n}`,
    servers: [`https://127.0.0.1:${server.port}`],
    logger,
  });

t.test('an agent whose certificates expired long ago comes back with its files', async (t) => {
  const { flags, at } = await agent(2);
  const [made] = await requestCertificates('n2');
  const [{ cert }] = await signCertificates(
    pki.cas.ca,
    { name: 'n2', ip: '10.9.8.2' },
    [made],
    1e-6,
    new Date(Date.now() - 60_000),
  );
  writePair(at('pki'), 'kubelet', { cert, key: made.key });
  mkdirSync(at('local-path'));
  for (const path of ['pki/registry.crt', 'local-path/data']) writeFileSync(at(path), 'mine');
  await t.rejects(openCertificates(2), /too long ago to be renewed: run balsad rejoin/);
  setReady(2, 'Unknown');
  const keptIn = await rejoin([...flags, tokens.agent]);
  await (await openCertificates(2)).stop();
  t.equal(readFileSync(join(keptIn, 'pki/kubelet.crt'), 'utf8'), cert);
  for (const path of ['pki/registry.crt', 'local-path/data']) t.equal(readFileSync(at(path), 'utf8'), 'mine');
});

t.test('a refusal changes nothing', async (t) => {
  const { flags, at } = await agent(3);
  const files = () =>
    readdirSync(at(), { recursive: true, withFileTypes: true }).map((each) =>
      each.isFile() ? readFileSync(join(each.parentPath, each.name), 'utf8') : each.name,
    );
  const before = files();
  for (const [more, message] of [
    [[], /needs a --token/],
    [[tokens.agent.replace('0123', '3210')], /not known or has expired/],
    [[tokens.agent, '--join=127.0.0.1:1'], /cannot be reached/],
    [[tokens.agent, '--join=10.9.8.3'], /is this node: name another server/],
    [[tokens.agent, '--role=server,agent'], /this token is for an agent/],
    [[tokens.server, '--role=server'], /use --role server,agent/],
    [[tokens.server, '--role=server,agent', '--store-endpoints=https://192.0.2.1:2379'], /uses the embedded store/],
    [[tokens.agent, '--node-name=n30'], /this node is n3, and would start as n30/],
    [[tokens.server, '--node-ip=10.9.8.30'], /n3 is Ready at 10.9.8.3, and may be another machine/],
    [[tokens.agent, `--data-dir=${at('none')}`], /holds no node/],
  ])
    await t.rejects(rejoin([...flags, ...more]), message);
  t.same(files(), before);
  t.same(raft.members, [member(1)]);

  const other = await agent(4);
  cpSync(at('pki'), other.at('pki'), { recursive: true });
  await t.rejects(rejoin([...other.flags, tokens.agent]), /has no key of it/, "another node's key proves nothing");
  await t.resolves(rejoin([...flags, tokens.agent]), 'its own does');
});

const isRevoked = (name: string, cert: string) =>
  isRevokedInStore(client, name, Date.parse(new X509Certificate(cert).validFrom));

t.test('a machine at another address waits until the node is NotReady', async (t) => {
  const { flags, at } = await agent(10);
  const cert = readFileSync(at('pki/kubelet.crt'), 'utf8');
  const waits = [];
  await rejoin([...flags, tokens.agent, '--node-ip=10.9.8.100'], () => waits.push(setReady(10, 'Unknown')));
  t.equal(waits.length, 1);
  t.notOk(await isRevoked('n10', cert), 'its own key revokes nothing, so the command may be killed');
});

t.test("without the node's key, its name takes a server token, and the old certificates end", async (t) => {
  const { flags, at } = await agent(11);
  const certificate = () => readFileSync(at('pki/kubelet.crt'), 'utf8');
  const old = certificate();
  setReady(11, 'Unknown');
  writeFileSync(at('pki/kubelet.key'), '');
  await t.rejects(rejoin([...flags, tokens.agent]), /has no key of it.*--role server.*balsactl node remove n11/);
  t.notOk(await isRevoked('n11', old));

  await rejoin([...flags, tokens.server]);
  t.ok(await isRevoked('n11', old));
  t.notOk(await isRevoked('n11', certificate()));
});

t.test('a name without a Node can be joined again, and only the last certificates count', async (t) => {
  const certificates = [];
  for (const directory of ['first', 'second', 'third']) {
    await joinedCluster(configOf([...flagsOf(directory, 12), tokens.agent]), logger);
    certificates.push(readFileSync(join(root, directory, 'pki/kubelet.crt'), 'utf8'));
  }
  t.same(await Promise.all(certificates.map((cert) => isRevoked('n12', cert))), [true, true, false]);

  await revokeCertificatesOf(client, 'n12');
  t.ok(await isRevoked('n12', certificates[2]), 'a removal right after the join');
});

t.test('a promotion that is cut off after the grant is finished, or repeated', async (t) => {
  const { flags, at } = await agent(5);
  const promote = () => rejoin([...flags, tokens.server, '--role=server,agent']);
  await t.test('in the draft', async (t) => {
    beforeFileCall(t, fs, 'renameSync', failWith('ENOSPC', 'cluster.json.new'));
    await t.rejects(promote(), /ENOSPC/);
    t.same(readMembership(at()).role, ['agent']);
    t.notOk(existsSync(at('pki/ca.key')));
  });
  const certificates = await openCertificates(5);
  await t.resolves(certificates.renew(new Date(Date.now() + 80 * 86_400_000)), 'meanwhile it works on as an agent');
  await certificates.stop();
  await t.test('in the swap', async (t) => {
    beforeFileCall(t, fs, 'renameSync', (path) => path.endsWith('restoring/cluster.json') && failWith('EIO', '')(path));
    await t.rejects(promote(), /EIO/);
  });
  t.ok(finishReplacement(at()));
  t.match(readMembership(at()), { role: ['server', 'agent'], store: { memberId: 99 } });
  await rejoin([...flags, tokens.server]);
  t.same(readMembership(at()).role, ['server', 'agent'], 'the role stays');
  t.same(
    raft.members.map(({ id }) => id),
    [1n, 99n],
  );
});

t.test("a server's member gives way only if the new one can be added", async (t) => {
  const flags = [...flagsOf('n6', 6), tokens.server];
  await loadOrCreatePki(configFromArguments(flagsOf('n6', 6)));
  mkdirSync(join(root, 'n6/store'));
  raft.members = [1, 6].map(member);
  await t.rejects(rejoin(flags), /the only other server has no quorum without n6/);
  Object.assign(raft, { members: [1, 6, 7].map(member), areUp: false });
  await t.rejects(rejoin(flags), /a server is down/);
  raft.areUp = true;
  await t.rejects(rejoin([...flags, '--node-ip=10.9.8.60']), /n6 is a server at 10.9.8.6.*member remove n6/);
  await t.rejects(rejoin([...flags, '--role=agent']), /is a server/);
  t.equal(raft.members.length, 3);
  t.ok(existsSync(join(await rejoin(flags), 'store')));
  t.same(
    raft.members.map(({ id }) => id),
    [1n, 7n, 99n],
  );
  t.same(readMembership(join(root, 'n6')).role, ['server']);
});

t.test("a first join keeps a copy of another cluster's keys that it replaces", async (t) => {
  for (const [n, role, names] of [
    [41, 'server', ['ca.crt', 'ca.key', 'sa.key', 'etcd/ca.key']],
    [42, 'agent', ['ca.crt', 'ca.key']],
  ] as const) {
    const [flags, dataDir] = [flagsOf(`n${n}`, n), join(root, `n${n}`)];
    await loadOrCreatePki(configFromArguments(flags));
    const keysIn = (directory: string): string[] =>
      names.map((name) => readFileSync(join(dataDir, directory, 'pki', name), 'utf8'));
    const before = keysIn('');
    await joinedCluster(configOf([...flags, `--role=${role}`, tokens[role]]), logger);
    const kept = readdirSync(dataDir).filter((name) => name.startsWith('replaced-'));
    t.strictSame(kept.map(keysIn), [before]);
  }
});
