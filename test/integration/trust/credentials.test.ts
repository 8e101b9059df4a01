import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import t from 'tap';
import { imageRelayPath } from '../../../daemon/apimachinery/balsa/image-sharing.ts';
import { mirrorAnnotation } from '../../../daemon/apimachinery/mirror-pod.ts';
import { pods } from '../../../daemon/apimachinery/types/resources.ts';
import { createHttpsClient } from '../../../daemon/client/https-client.ts';
import { configFromArguments } from '../../../daemon/config/config.ts';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { until } from '../../../daemon/lib/testing/eventually.ts';
import { loadOrCreatePki, readCa, readPair } from '../../../daemon/pki/pki.ts';
import { removedNodesFile, revokeCertificatesOf } from '../../../daemon/pki/removed-nodes.ts';
import { requestText } from '../../../daemon/transport/http/client.ts';
import { tunnelAlpn } from '../../../daemon/transport/tunnel/tunnel.ts';
import { gatewayPath } from '../../../daemon/volumes/backups/restic/job-messages.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { type Credential, createCredentials, serverName } from './credentials.ts';
import { methodRows } from './method-table.ts';
import { closeClients, isAdmitted, methods } from './methods.ts';

const host = '192.0.2.1';
const nameOf = ({ method }: { method: string }): string => method.split(' ')[0]!;

if (inPrivateNetwork(t, import.meta.url)) {
  t.same([...new Set(methodRows.map(nameOf))].sort(), [...methods.keys()].sort(), 'each method is in method-table.ts');

  execFileSync('ip', ['address', 'add', `${host}/24`, 'dev', 'lo']);
  const dataDir = mkdtempSync(join(tmpdir(), 'balsa-credentials-'));
  const policyFile = join(dataDir, 'policy.json');
  const rules = [{ level: 'RequestResponse', nonResourceURLs: ['/balsa*'] }];
  writeFileSync(policyFile, JSON.stringify({ apiVersion: 'audit.k8s.io/v1', kind: 'Policy', rules }));
  const flags = {
    'audit-policy-file': policyFile,
    role: 'server',
    'data-dir': dataDir,
    'run-dir': dataDir,
    'node-name': serverName,
    'node-ip': host,
  };
  const config = configFromArguments(Object.entries(flags).map(([name, value]) => `--${name}=${value}`));
  // So that the CAs are older than the expired certificates.
  await loadOrCreatePki(config, new Date(Date.now() - 30 * 86_400_000));
  const { startNode } = await import('../../../daemon/node/node.ts');
  const node = await startNode(config, createLogger('test', 'silent'));
  const pki = join(dataDir, 'pki');
  const ca = readCa(pki, 'ca');
  const client = createHttpsClient({ servers: [`https://${host}:6443`], tls: { ca, ...readPair(pki, 'admin')! } });
  try {
    const credentials = await createCredentials(client, dataDir);
    await revokeCertificatesOf(client, 'removed');
    await until(() => existsSync(removedNodesFile(dataDir)));
    for (const [protocol, text] of [
      [tunnelAlpn, ''],
      ['http/1.1', `GET ${gatewayPath}config HTTP/1.0\r\n\r\n`],
    ]) {
      const socket = connect({ host, port: 6443, ca, ...credentials.agent.pair, ALPNProtocols: [protocol] });
      socket.write(text);
      await once(socket, 'data');
      socket.destroy();
    }

    const image = 'localhost/app:1';
    const spec = { nodeName: 'agent', containers: [{ name: 'app', image }] };
    const bound = { namespace: 'default', name: 'bound' };
    const mirror = { namespace: 'default', name: 'mirror', annotations: { [mirrorAnnotation]: 'hash' } };
    await client.create(pods, { metadata: bound, spec: { ...spec, serviceAccountName: 'robot' } });
    await client.create(pods, { metadata: mirror, spec });
    const relayed: string[] = [];
    for (const [kind, { pair, token }] of Object.entries<Credential>(credentials))
      for (const pod of [bound, mirror]) {
        const { code } = await requestText({
          ...{ host, port: 6443, method: 'POST', path: imageRelayPath, timeoutMs: 60_000, maxBytes: 65_536 },
          agent: new Agent({ ca, ...pair }),
          headers: token ? { authorization: `Bearer ${token}` } : {},
          body: JSON.stringify({ pod, image }),
        });
        if (code !== 401 && code !== 403) relayed.push(`${kind}, ${pod.name}: ${code}`);
      }
    t.same(relayed, ['agent, bound: 200'], 'the image relay');

    for (const row of methodRows) {
      const admitted: string[] = [];
      for (const [kind, credential] of Object.entries(credentials)) {
        const request = typeof row.request === 'function' ? row.request(credential) : row.request;
        if (await isAdmitted({ host, ca }, nameOf(row), credential, request)) admitted.push(kind);
      }
      t.same(admitted.sort(), [...row.admits].sort(), row.method);
    }

    const readLog = () => readFileSync(join(dataDir, 'audit.log'), 'utf8');
    await until(() => readLog().includes('Authorities/Rotate'));
    const log = readLog();
    const events = log
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line));
    const paths = [...methods.values()]
      .map(({ path }) => path)
      .concat('/balsa-tunnel', imageRelayPath, `${gatewayPath}config`);
    t.same([...new Set(events.map(({ requestURI }) => requestURI))].sort(), paths.sort(), 'every call is audited');
    t.same([...new Set(events.flatMap(({ sourceIPs }) => sourceIPs))], [host]);
    const users = {
      '/JoinAgent': 'system:bootstrap:agent1',
      '/RenewAgent': 'system:node:agent',
      '/balsa-tunnel': 'system:node:agent',
    };
    for (const [path, name] of Object.entries(users))
      t.ok(
        events.some(({ requestURI, user }) => requestURI.endsWith(path) && user.username === name),
        `${path} by ${name}`,
      );
    t.notOk(/0123456789abcdef|eyJ|BEGIN/.test(log), 'the audit log has no token and no key');
  } finally {
    closeClients();
    client.close();
    await node.stop();
    rmSync(dataDir, { recursive: true });
  }
}
