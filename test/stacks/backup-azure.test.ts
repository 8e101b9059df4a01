// An agent's backup through the gateway and rclone to Azurite, Microsoft's emulator of Azure, which is installed from npm.
import { execFileSync, spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { eventually } from '../../daemon/lib/testing/eventually.ts';
import { runRestic } from '../../daemon/volumes/backups/restic/run-restic.ts';
import { agentOf } from '../../daemon/volumes/backups/restic/testing/test-gateway.ts';
import { cached } from '../../scripts/lib/cache.ts';
import { shippedStack } from '../../scripts/test/shipped-stack.ts';
import { fetched } from '../harness/fetched-programs.ts';
import { inPrivateNetwork } from '../harness/private-network.ts';
import { serverPair } from '../harness/server-pair.ts';

const azuritePackage = 'azurite@3.35.0';
const azurite = cached('azurite', [azuritePackage], (draft) => {
  execFileSync('npm', ['install', '--prefix', draft, '--ignore-scripts', '--no-audit', azuritePackage]);
});
// Debian 12's restic cannot be given another endpoint.
const { PATH } = await shippedStack();
const rclones = { "the archive's": join(fetched.rclone(), 'bin'), "Debian's": join(fetched.oldRclone(), 'usr/bin') };
const sh = (script: string) => execFileSync('sh', ['-ec', script], { cwd: '/run', encoding: 'utf8' });
const [host, secret] = ['account.blob.azure.test', 's3cret'];

function accountSas(): string {
  const fields = {
    sp: 'rwdlac',
    ss: 'b',
    srt: 'sco',
    st: '',
    se: '2100-01-01T00:00:00Z',
    sip: '',
    spr: '',
    sv: '2019-12-12',
  };
  const sig = createHmac('sha256', secret)
    .update(['account', ...Object.values(fields), ''].join('\n'))
    .digest('base64');
  return `?${new URLSearchParams(Object.entries({ ...fields, sig }).filter(([, value]) => value))}`;
}

if (inPrivateNetwork(t, import.meta.url)) {
  sh('mount -t tmpfs own /run');
  sh(`echo 127.0.0.1 ${host} >hosts; mount --bind hosts /etc/hosts`);
  const pair = await serverPair(host);
  for (const name of ['cert', 'key'] as const) writeFileSync(`/run/${name}.pem`, pair[name]);
  const flags = [
    '--disableTelemetry',
    '--skipApiVersionCheck',
    '--silent',
    '--blobPort=443',
    '--cert=cert.pem',
    '--key=key.pem',
  ];
  const server = spawn(process.execPath, [join(azurite, 'node_modules/.bin/azurite-blob'), ...flags], {
    cwd: '/run',
    env: { AZURITE_ACCOUNTS: `account:${btoa(secret)}` },
    stdio: 'ignore',
  });
  server.unref();
  t.teardown(() => server.kill('SIGKILL'));
  await eventually('Azurite listens', () => sh('ss -Htln').includes(':443 '), 120_000, 500);

  const credentials = { AZURE_ACCOUNT_KEY: btoa(secret), AZURE_ACCOUNT_SAS: accountSas() };
  for (const [whose, directory] of Object.entries(rclones))
    for (const [name, value] of Object.entries(credentials))
      await t.test(`${name}, with ${whose} rclone`, async (t) => {
        process.env['PATH'] = `${directory}:${PATH}`;
        const env = { AZURE_ACCOUNT_NAME: 'account', AZURE_ENDPOINT_SUFFIX: 'azure.test', [name]: value };
        const repository = {
          location: `azure:backups:/${whose.slice(0, 3)}/${name}`,
          password: 'password',
          env,
          caCert: pair.ca,
        };
        await t.rejects(runRestic(repository, ['cat', 'config']), { reason: 'NoRepository' });
        await runRestic(repository, ['init']);

        const { location, warnings } = await agentOf(t, repository);
        const agents = { location, password: 'password', env: {} };
        sh('rm -rf restored; head -c 5M /dev/urandom >file');
        await t.resolves(runRestic(agents, ['backup', '/run/file']));
        t.same(warnings, []);
        await runRestic(repository, ['check']);
        await runRestic(agents, ['restore', 'latest', '--target', '/run/restored']);
        t.equal(sh('cmp file restored/run/file'), '');
      });
}
