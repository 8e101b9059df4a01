import { existsSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createServer } from 'node:https';
import type { Server } from 'node:net';
import { join } from 'node:path';
import t from 'tap';
import { newCa, servingCertificate } from '../api/testing/certificates.ts';
import { locationDigestOf } from '../config/backup-config.ts';
import { configFromArguments } from '../config/config.ts';
import { listenOnLoopback } from '../lib/testing/listen.ts';
import { trySettings } from './try-settings.ts';

const directory = t.testdir();
const authority = newCa('services');

/** Plays an issuer, a webhook, an ACME server and a receiver, below the path /good. */
function answer(request, response): void {
  response.statusCode = request.url.startsWith('/good') ? 200 : 404;
  response.setHeader('content-type', 'application/json');
  const good = `${https}/good`;
  response.end(
    JSON.stringify(response.statusCode === 200 ? { issuer: good, jwks_uri: good, keys: [], newOrder: good } : {}),
  );
}

async function addressOf(server: Server & { closeAllConnections(): void }): Promise<string> {
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close().closeAllConnections());
  return `127.0.0.1:${port}`;
}

const https = `https://${await addressOf(createServer(servingCertificate(authority, 'IP:127.0.0.1'), answer))}`;
const http = `http://${await addressOf(createHttpServer(answer))}`;

function file(name: string, content: unknown): string {
  writeFileSync(join(directory, name), typeof content === 'string' ? content : JSON.stringify(content));
  return join(directory, name);
}

function tryOut(changes: object, { others = {}, locations = [] } = {}) {
  const config = { ...configFromArguments(['--node-ip=192.0.2.1']), ...others, ...changes };
  const context = { cluster: { id: '1', name: 'test' }, readBackupState: async () => ({ locations }) };
  return trySettings({ config, texts: {} }, Object.keys(changes), context);
}

const caFile = file('ca', authority.cert);
const kubeconfig = (path: string): string =>
  file('kubeconfig', {
    'current-context': 'a',
    contexts: [{ name: 'a', context: { cluster: 'a', user: 'a' } }],
    clusters: [{ name: 'a', cluster: { server: https + path, 'certificate-authority': caFile } }],
    users: [{ name: 'a', user: {} }],
  });

const services: Record<string, (path: string) => object> = {
  'an issuer': (path) => ({ oidcIssuerUrl: https + path, oidcClientId: 'balsa', oidcCaFile: caFile }),
  "a file's issuer": (path) => ({
    authenticationConfig: file('authentication', {
      apiVersion: 'apiserver.config.k8s.io/v1',
      kind: 'AuthenticationConfiguration',
      jwt: [
        {
          issuer: { url: https + path, audiences: ['balsa'], certificateAuthority: authority.cert },
          claimMappings: { username: { claim: 'sub', prefix: '' } },
        },
      ],
    }),
  }),
  'a webhook for tokens': (path) => ({ authenticationTokenWebhookConfigFile: kubeconfig(path) }),
  'a webhook for access': (path) => ({ authorizationWebhookConfigFile: kubeconfig(path) }),
  'an ACME server': (path) => ({ acmeEmail: 'a@a.test', acmeServer: https + path, acmeCaFile: caFile }),
  'a receiver': (path) => ({ notifyUrl: http + path }),
  'a heartbeat': (path) => ({ heartbeatUrl: http + path }),
};

for (const [service, settingsFor] of Object.entries(services))
  await t.test(`${service} must answer`, async (t) => {
    await t.resolves(tryOut(settingsFor('/good')));
    await t.rejects(tryOut(settingsFor('/typo')), /nothing was changed.*404.*--force/);
    await t.resolves(tryOut({ clusterName: 'home' }, { others: settingsFor('/typo') }), 'it blocks no other change');
  });

await t.test('a repository must open, and only a new one is created', async (t) => {
  const repository = join(directory, 'repository');
  const backups = (fields = {}) => ({ backupConfig: file('backups', { repository, password: 'right', ...fields }) });
  const locations = [locationDigestOf({ location: repository })];
  await t.rejects(tryOut(backups(), { locations }), /is gone/);
  await t.rejects(tryOut(backups({ readOnly: true })), /the test of backup-config has failed/);
  t.notOk(existsSync(repository));

  await tryOut(backups());
  await t.resolves(tryOut(backups(), { locations }));
  await t.rejects(tryOut(backups({ password: 'wrong' })), /password/);
});
