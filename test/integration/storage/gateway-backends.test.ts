// The gateway's storage behind other programs: OpenSSH, the archive's rclone, and Debian 12's.
import { execFileSync, spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { runRestic } from '../../../daemon/volumes/backups/restic/run-restic.ts';
import { agentOf, idOf } from '../../../daemon/volumes/backups/restic/testing/test-gateway.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { answer, type Call, type Files, listen, serveB2, serveGcs } from './backup-servers.ts';

type Agent = Awaited<ReturnType<typeof agentOf>>;

const sh = (script: string, cwd = '/run') => execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8' }).trim();
const at = (location: string, fields = {}) => ({ location, password: 'password', env: {}, ...fields });
const children = (pattern: string) => sh(`pgrep -P ${process.pid} -af '^${pattern}' || true`);
const pack = idOf('0123456789');
const packPath = `data/${pack.slice(0, 2)}/${pack}`;
const rclones = { "the archive's": join(fetched.rclone(), 'bin'), "Debian's": join(fetched.oldRclone(), 'usr/bin') };

async function serve(t: Test, port: number, [program = '', ...args]: string[], env = {}) {
  const server = spawn(program, args, { stdio: 'ignore', env });
  t.teardown(() => server.kill('SIGKILL'));
  await eventually(`${program} listens`, () => sh('ss -Htln').includes(`:${port} `), 60_000, 100);
}

async function storesFiles(t: Test, { send, post, warnings }: Agent) {
  for (const attempt of ['first', 'repeated']) t.equal(await post('data', '0123456789'), '200 ', `${attempt} upload`);
  t.equal(await send('GET', `data/${pack}`, { headers: { range: 'bytes=2-4' } }), '206 234');
  t.equal(await send('GET', `data/${pack}`, { headers: { range: 'bytes=5-6' } }), '206 56');
  t.match(await send('GET', `index/${pack}`), /^404/);
  t.equal(await send('GET', 'locks/'), '200 []');
  await post('locks', 'lock');
  t.equal(await send('GET', 'locks/'), `200 [{"name":"${idOf('lock')}","size":4}]`);
  for (const attempt of ['first', 'repeated'])
    t.equal(await send('DELETE', `locks/${idOf('lock')}`), '200 ', `${attempt} removal`);
  t.equal(await send('GET', 'locks/'), '200 []');
  t.same(warnings, []);
}

/** Backs up with restic alone and through the gateway, and compares the modes of their files. */
async function besideRestic(t: Test, repository: ReturnType<typeof at>, root: string) {
  const agent = await agentOf(t, repository);
  const modes = [];
  for (const used of [repository, at(agent.location)]) {
    sh('rm -rf data index snapshots locks; chmod 640 config', root);
    await runRestic(used, ['backup', '/etc/hostname']);
    // Only some releases of restic make files read-only.
    modes.push(sh('find data index snapshots -type f -printf "%M\\n" | tr w - | sort -u', root));
  }
  t.equal(modes[1], modes[0], 'the group can read the files');
  t.equal(sh('find data index snapshots -type d -printf "%m\\n" | sort -u', root), '770');
  return agent;
}

async function sftp(t: Test) {
  sh(`mkdir -p sshd; for key in host user; do ssh-keygen -q -t ed25519 -N '' -f $key; done; echo 'not found' >banner
    printf 'root:*:0:0::/run:/bin/sh\\nsshd:*:74:74::/run/sshd:/bin/false\\n' >passwd; mount --bind passwd /etc/passwd`);
  const options = [
    'AuthorizedKeysFile=/run/user.pub',
    'Subsystem=sftp internal-sftp',
    'Banner=/run/banner',
    'MaxSessions=1',
    'StrictModes=no',
  ];
  const sshd = [join(fetched.sshd(), 'usr/sbin/sshd'), '-D', '-f/dev/null', '-h/run/host', '-p2222', '-E/run/sshd.log'];
  await serve(t, 2222, [...sshd, ...options.map((option) => `-o${option}`)], {
    LD_LIBRARY_PATH: sh(`echo ${fetched.sshd()}/usr/lib/*-gnu`),
  });
  const logins = () => Number(sh('grep -c Accepted sshd.log || true'));
  const root = mkdtempSync('/run/a "répo" [1]');
  sh('mount -t tmpfs -o size=1m small "$PWD"', root);
  await runRestic(at(root), ['init']);
  const keys = { sshKey: sh('cat user'), knownHosts: `[127.0.0.1]:2222 ${sh('cat host.pub')}` };
  const repository = at(`sftp://root@127.0.0.1:2222/${encodeURI(root)}`, keys);

  const agent = await agentOf(t, repository);
  await storesFiles(t, agent);
  t.equal(logins(), 2, 'one login for packs, and one for the rest');

  t.match(await agent.post('data', 'x'.repeat(2 << 20)), /^507/);
  t.equal(sh('find . -name "*tmp*"', root), '', 'a failed upload leaves nothing');
  await agent.post('index', 'index');
  sh(`kill -KILL $(pgrep -x ssh -P "$(pgrep -d, -x sftp -P ${process.pid})")`);
  const listed = `200 [{"name":"${idOf('index')}","size":5}]`;
  const first = await agent.send('GET', 'index/');
  t.ok(first === listed || first.startsWith('502'), `a broken connection is not an empty folder: ${first}`);
  t.equal(await agent.send('GET', 'index/'), listed);
  agent.stop();
  await eventually('sftp ends', () => children('sftp') === '');

  await besideRestic(t, repository, root);
  const stranger = await agentOf(t, { ...repository, ...keys, knownHosts: `[127.0.0.1]:2222 ${sh('cat user.pub')}` });
  t.match(await stranger.send('GET', 'config'), /^502/);
  t.match(stranger.warnings[0], /Host key verification failed/);
}

/** A bucket with Object Lock, for a key that may set no ACL. rclone's S3 server behind it checks the signatures. */
function strictS3(call: Call, region: string, losesAnswer: boolean) {
  const { method, query, body, response } = call;
  const { headers, url: path } = call.request;
  const refuse = (status: number, code: string, more = {}) =>
    response.writeHead(status, more).end(`<Error><Code>${code}</Code></Error>`);
  if (query.has('location'))
    return region === 'us-east-1'
      ? response.end('<LocationConstraint/>')
      : refuse(403, 'AccessDenied', { 'x-amz-bucket-region': region });
  if (!headers.authorization?.includes(`/${region}/`)) return refuse(400, 'AuthorizationHeaderMalformed');
  if (method === 'PUT' && (!headers['content-md5'] || headers['x-amz-acl'])) return refuse(400, 'InvalidRequest');

  return request({ host: '127.0.0.1', port: 9000, method, path, headers, agent: false }, (stored) => {
    if (losesAnswer) response.destroy();
    else stored.pipe(response.writeHead(stored.statusCode ?? 500, stored.headers));
  }).end(body);
}

if (inPrivateNetwork(t, import.meta.url)) {
  sh('mount -t tmpfs -o mode=755 own /run', '/');
  const names = ['s3.home.example.test', 'api.backblazeb2.com'];
  sh(`echo 127.0.0.1 localhost ${names.join(' ')} >hosts; mount --bind hosts /etc/hosts; mkdir -p s3/bucket`);
  const ca = await createCa('test', new Date());
  const tls = await issue(ca, { commonName: 'storage', names, usages: ['server'], days: 1 }, new Date());
  writeFileSync('/run/ca', ca.cert);
  const s3Flags = ['--addr=127.0.0.1:9000', '--auth-key=access,s3cret', '--config=/dev/null'];
  await serve(t, 9000, [join(fetched.rclone(), 'bin/rclone'), 'serve', 's3', ...s3Flags, '/run/s3']);

  await t.test('a directory', async (t) => {
    const root = mkdtempSync('/run/repository-');
    await runRestic(at(root), ['init']);
    await storesFiles(t, await besideRestic(t, at(root), root));
  });

  await t.test('SFTP', sftp);

  for (const [whose, directory] of Object.entries(rclones)) {
    process.env['PATH'] = `${directory}:${process.env['PATH']}`;

    await t.test(`S3, with ${whose} rclone`, async (t) => {
      let [region, losesAnswers] = ['home-1', false];
      await listen(t, (call) => strictS3(call, region, losesAnswers && call.method === 'PUT'), tls);
      const env = { AWS_ACCESS_KEY_ID: 'access', AWS_SECRET_ACCESS_KEY: 's3cret', AWS_DEFAULT_REGION: '' };
      const folder = `${whose.slice(0, 3)} é+`;
      const location = `s3:${names[0]}/bucket/./${folder}`;
      await runRestic(at(location, { env, caCert: ca.cert }), ['init']);
      const agent = await agentOf(t, at(location, { env, caCert: ca.cert }));
      await storesFiles(t, agent);
      t.equal(readFileSync(`/run/s3/bucket/${folder}/${packPath}`, 'utf8'), '0123456789');
      t.equal(children('rclone serve restic') !== '', whose === "the archive's", 'only a recent rclone is used');

      [region, losesAnswers] = ['us-east-1', true];
      const other = await agentOf(t, at(location, { env: { ...env, RESTIC_CACERT: '/run/ca' } }));
      t.equal(await other.send('HEAD', 'config'), '200 ', "it finds restic's repository");
      t.equal(await other.post('index', 'index'), '200 ');
      const refused = await agentOf(
        t,
        at(location, { env: { ...env, AWS_SECRET_ACCESS_KEY: 'wrong' }, caCert: ca.cert }),
      );
      t.match(await refused.send('GET', 'config'), /^403/);
    });

    await t.test(`B2, with ${whose} rclone`, async (t) => {
      const files: Files = new Map();
      await listen(t, (call) => serveB2(files, call), tls);
      const withKey = (key: string) =>
        agentOf(t, at('b2:bucket:a/b', { env: { B2_ACCOUNT_ID: 'id', B2_ACCOUNT_KEY: key }, caCert: ca.cert }));
      const agent = await withKey('s3cret');
      await storesFiles(t, agent);
      t.same([...files.keys()], [`a/b/${packPath}`]);

      const running = children('rclone serve restic');
      const pid = Number.parseInt(running, 10);
      t.notMatch(running, 's3cret');
      t.notMatch(sh('ss -Hlnp'), `pid=${pid},`, 'rclone listens on no socket');
      process.kill(pid, 'SIGKILL');
      await eventually('rclone is started again', async () => (await agent.send('GET', 'locks/')) === '200 []', 60_000);

      const refused = await withKey('wrong');
      t.match(await refused.send('GET', 'config'), /^502/);
      t.match(refused.warnings[0], /401 unauthorized/);
    });

    await t.test(`GCS, with ${whose} rclone`, async (t) => {
      const files: Files = new Map();
      let fails = (_: Call) => false;
      const host = `127.0.0.1:${await listen(t, (call) => (fails(call) ? answer(call, 503) : serveGcs(files, call)))}`;
      const withVariables = (env: object) =>
        agentOf(t, at('gs:bucket:/a/', { env: { STORAGE_EMULATOR_HOST: host, GCE_METADATA_HOST: host, ...env } }));
      await storesFiles(t, await withVariables({ GOOGLE_ACCESS_TOKEN: 's3cret' }));
      t.same([...files.keys()], [`a/${packPath}`]);

      const key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({
        type: 'pkcs8',
        format: 'pem',
      });
      writeFileSync(
        '/run/account',
        JSON.stringify({ type: 'service_account', private_key: key, token_uri: `http://${host}/token` }),
      );
      const { send, warnings } = await withVariables({ GOOGLE_APPLICATION_CREDENTIALS: '/run/account' });
      t.equal(await send('GET', `data/${pack}`), '200 0123456789');

      fails = ({ query }) => query.get('alt') === 'media';
      t.match(await send('GET', `data/${pack}`), /^502/, 'a failed download is not a missing file');
      fails = () => true;
      for (const path of [`data/${pack}`, 'index/']) t.match(await send('GET', path), /^502/, path);
      t.match(warnings, [/503/, /503/, /503/]);
    });
  }

  await eventually('rclone ends with the gateway', () => children('rclone serve restic') === '');
}
