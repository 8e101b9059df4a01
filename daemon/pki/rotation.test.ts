import { X509Certificate } from 'node:crypto';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { endpointslices, nodes, secrets } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { configFromArguments } from '../config/config.ts';
import { createLogger } from '../lib/logger.ts';
import { temporaryDirectory } from '../lib/testing/temporary-directory.ts';
import { requestCertificates, signCertificates, writeCertificates } from '../membership/join/agent-certificates.ts';
import { openAgentPki } from '../membership/join/agent-pki.ts';
import { startJoinServer } from '../membership/join/join-server.ts';
import { caStepAnnotation } from '../membership/join/server-list.ts';
import type { RunningStore } from '../store/embedded/embedded.ts';
import { certificatesOf, publicKeysOf } from '../transport/tls/bundle.ts';
import { createCa } from '../transport/tls/certificate.ts';
import { hasReached, phases, stepOf } from '../transport/tls/rotation-step.ts';
import { rotateCas } from './ca-rotation/rotate.ts';
import { requireMajority, stepSender } from './ca-rotation/servers.ts';
import { openPki } from './live-pki.ts';
import { loadOrCreatePki } from './pki.ts';
import { RemovedNodes } from './removed-nodes.ts';
import { caIn, createClusterKeys, ServerRotation, writeCas } from './rotation.ts';
import { recordStep } from './rotation-record.ts';

const logger = createLogger('test', 'silent');

t.test('each phase can be done twice, and after any other', async (t) => {
  const [old, next] = [await createCa('kubernetes', new Date()), await createCa('kubernetes', new Date())];
  const believed = (pem: string) => certificatesOf(pem).map((certificate) => certificate.fingerprint256);
  const [before, after] = [...believed(old.cert), ...believed(next.cert)] as [string, string];
  const expected = { trust: [before, after], sign: [after, before], forget: [after] };
  for (const phase of phases) {
    const once = caIn(phase, old, next);
    t.same(believed(once.cert), phase === 'forget' ? [after] : expected[phase]);
    t.ok(new X509Certificate(once.cert).checkIssued(new X509Certificate(once.cert)));
    t.same(caIn(phase, once, next), once);
    t.same(
      phases.filter((each) => hasReached(once.cert, stepOf(next.cert, each))),
      phases.slice(0, phases.indexOf(phase) + 1),
    );
  }
  t.equal(caIn('trust', old, next).key, old.key);
  t.equal(caIn('sign', old, next).key, next.key);
});

async function openServer(t) {
  const directory = temporaryDirectory(t);
  const config = configFromArguments(['--data-dir', directory, '--node-name', 'n1', '--node-ip', '10.9.8.1']);
  const pki = await openPki(config, logger);
  t.teardown(() => pki.stop());
  return { directory, config, pki, client: new FakeClient() };
}

t.test(
  'after a rotation that was cut off, a server and an agent get new keys, and believe each other all the way',
  async (t) => {
    const { directory, config, pki, client } = await openServer(t);
    const old = pki.cas.ca.cert;
    await client.create(nodes, { metadata: { name: 'n2' }, spec: {} });
    await client.create(endpointslices, {
      metadata: { namespace: 'default', name: 'kubernetes' },
      addressType: 'IPv4',
      endpoints: [],
    });
    const rotation = new ServerRotation(pki, logger);
    const members = async () => [{ id: 1n, name: 'n1', peerUrls: [] }];
    const store = { store: { members, range: async () => {} } } as unknown as RunningStore;
    const joins = await startJoinServer({
      listen: { host: '127.0.0.1', port: 0 },
      config,
      pki,
      removedNodes: new RemovedNodes(join(directory, 'removed-nodes.json'), logger),
      client,
      store,
      logger,
    });
    t.teardown(() => joins.stop());

    const made = await requestCertificates('n2');
    const certificates = await signCertificates(pki.cas.ca, { name: 'n2', ip: '10.9.8.2' }, made, 1);
    const dataDir = join(directory, 'agent');
    writeCertificates(join(dataDir, 'pki'), made, { settings: undefined, ca: old, certificates });
    const servers = [`https://127.0.0.1:${joins.port}`];
    const agent = await openAgentPki({ dataDir, nodeName: 'n2', servers, logger });
    t.teardown(() => agent.stop());
    const believes = (pem: string, leaf: string): boolean =>
      certificatesOf(pem).some((authority) => new X509Certificate(leaf).verify(authority.publicKey));
    const check = () => {
      t.ok(believes(agent.ca, pki.leaves.apiserver.cert), 'the agent believes the server');
      t.ok(believes(pki.cas.ca.cert, agent.pairs.kubelet.cert), 'the server believes the agent');
    };
    pki.renewals(check);
    agent.renewals(check);

    const abandoned = await createClusterKeys();
    const abandonedStep = stepOf(abandoned.cas.ca.cert, 'trust');
    const later = performance.now() + 3_600_000;
    await recordStep(client, abandonedStep, undefined);
    await rotation.takeStep(client, abandonedStep, abandoned);
    t.equal(rotation.problem(), undefined);
    t.match(rotation.problem(later), /run balsactl ca rotate again/);

    const told: string[] = [];
    // As often as an agent asks which servers there are. It is late for the first step.
    const asking = setInterval(async () => {
      const { metadata } = await client.get(endpointslices, { namespace: 'default', name: 'kubernetes' });
      const step = metadata.annotations?.[caStepAnnotation];
      if (step !== undefined && told.length > 0) agent.takeStep(step);
    }, 20);
    t.teardown(() => clearInterval(asking));
    const send = stepSender({ memberId: 1n, client, rotation }, undefined);
    const options = { client, store, send, access: undefined, force: false, signal: new AbortController().signal };
    for await (const { text } of rotateCas(options)) told.push(text);
    await t.rejects(rotation.takeStep(client, abandonedStep, abandoned), /has taken over/);
    t.equal(rotation.problem(later), undefined);
    t.equal(publicKeysOf(pki.serviceAccount.publicKey).length, 1);
    t.equal(publicKeysOf(pki.retiredPublicKeys).length, 2);
    t.same((await client.list(secrets)).items, []);
    t.match(
      told.filter((text) => !text.startsWith('waiting')),
      [/trust the new CAs/, /are reissued/, /old CAs are removed/, /key of service account tokens is replaced/],
    );
    t.ok(told.some((text) => /^waiting for .*n2/.test(text)));
    t.equal(certificatesOf(agent.ca).length, 1);
    t.notOk(believes(old, agent.pairs.kubelet.cert));
    t.notOk(believes(old, pki.leaves.apiserver.cert));
    check();
  },
);

t.test('force does not cost the quorum', async (t) => {
  const store = { store: { members: async () => ['a', 'b', 'c'].map((name) => ({ name })) } };
  await t.resolves(requireMajority(store, new Set(['c', 'agent'])));
  await t.rejects(requireMajority(store, new Set(['b', 'c'])), /would lose its quorum without b, c/);
});

t.test('a retired CA of the store is refused, unless all CAs have gone back', async (t) => {
  const { directory, config } = await openServer(t);
  const copy = (from, to) => cpSync(join(directory, from), join(directory, to), { recursive: true });
  copy('pki', 'older');
  const { cas } = await createClusterKeys();
  for (const phase of phases) {
    await writeCas(join(directory, 'pki'), phase, cas);
    await t.resolves(loadOrCreatePki(config), phase);
  }
  copy('older/etcd', 'pki/etcd');
  await t.rejects(loadOrCreatePki(config), /pki\/etcd\/ca\.crt is an older copy/);
  copy('older', 'pki');
  await t.resolves(loadOrCreatePki(config));
});
