import { X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t from 'tap';
import { endpointslices, nodes, secrets } from '../../apimachinery/types/resources.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { configFromArguments } from '../../config/config.ts';
import { createLogger } from '../../lib/logger.ts';
import type { RunningStore } from '../../store/embedded/embedded.ts';
import { certificatesOf } from '../../transport/tls/bundle.ts';
import { createCa } from '../../transport/tls/certificate.ts';
import { rotateCas } from '../control/ca-rotation.ts';
import { requestCertificates, signCertificates, writeCertificates } from '../join/agent-certificates.ts';
import { openAgentPki } from '../join/agent-pki.ts';
import { startJoinServer } from '../join/join-server.ts';
import { openPki } from './live-pki.ts';
import { RemovedNodes } from './removed-nodes.ts';
import { caIn, phases, RotationFollower, readRotation, rotationKey, stepOf } from './rotation.ts';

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
  }
  t.equal(caIn('trust', old, next).key, old.key);
  t.equal(caIn('sign', old, next).key, next.key);
});

t.test('a server and an agent get new authorities, and believe each other all the way', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-rotation-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  const config = configFromArguments(['--data-dir', directory, '--node-name', 'n1', '--node-ip', '10.9.8.1']);
  const pki = await openPki(config, logger);
  t.teardown(() => pki.stop());
  const old = pki.cas.ca.cert;
  const client = new FakeClient();
  await client.create(nodes, { metadata: { name: 'n2' }, spec: {} });
  await client.create(endpointslices, {
    metadata: { namespace: 'default', name: 'kubernetes' },
    addressType: 'IPv4',
    endpoints: [],
  });
  const informers = createSharedInformers(client, logger);
  t.teardown(() => informers.stop());
  const rotation = new RotationFollower();
  rotation.follow({ informers, client, nodeName: 'n1', dataDir: directory, pki, logger });
  await informers.start();
  const store = { store: { members: async () => [{ name: 'n1', peerUrls: [] }] } } as unknown as RunningStore;
  const joins = await startJoinServer({
    listen: { host: '127.0.0.1', port: 0 },
    config,
    pki,
    removedNodes: new RemovedNodes(join(directory, 'removed-nodes.json'), logger),
    rotation,
    client,
    store,
    logger,
  });
  t.teardown(() => joins.stop());

  const made = await requestCertificates('n2');
  const certificates = await signCertificates(pki.cas.ca, { name: 'n2', ip: '10.9.8.2' }, made, 1);
  const dataDir = join(directory, 'agent');
  writeCertificates(join(dataDir, 'pki'), made, { settings: undefined, ca: old, certificates });
  const servers = ['https://127.0.0.1:1'];
  const agent = await openAgentPki({ dataDir, nodeName: 'n2', servers, joinPort: joins.port, logger });
  t.teardown(() => agent.stop());
  const believes = (pem: string, leaf: string): boolean =>
    certificatesOf(pem).some((authority) => new X509Certificate(leaf).verify(authority.publicKey));
  const check = () => {
    t.ok(believes(agent.ca, pki.leaves.apiserver.cert), 'the agent believes the server');
    t.ok(believes(pki.cas.ca.cert, agent.pairs.kubelet.cert), 'the server believes the agent');
  };
  pki.renewals(check);
  agent.renewals(check);

  const told: string[] = [];
  // As often as an agent asks which servers there are.
  const asking = setInterval(async () => {
    const secret = await client.get(secrets, rotationKey).catch(() => undefined);
    if (secret !== undefined) agent.takeStep(stepOf(readRotation(secret)));
  }, 20);
  t.teardown(() => clearInterval(asking));
  for await (const { text } of rotateCas(client, store, { force: false }, new AbortController().signal))
    told.push(text);
  t.match(
    told.filter((text) => !text.startsWith('waiting')),
    [/trust the new CAs/, /are reissued/, /old CAs are removed/],
  );
  t.ok(told.some((text) => /^waiting for .*n2/.test(text)));
  t.equal(certificatesOf(agent.ca).length, 1);
  t.notOk(believes(old, agent.pairs.kubelet.cert));
  t.notOk(believes(old, pki.leaves.apiserver.cert));
  check();
});
