// Notifications by e-mail, through Debian's OpenSMTPD. It has only loopback, and delivers to one local mailbox.
import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import t from 'tap';
import { sendNews } from '../../../daemon/health/notifications/receiver.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';

const password = 's3cr3t/%@';
const login = `me:${encodeURIComponent(password)}`;
const news = {
  cluster: { id: 'c1', name: 'Büro\r\nBcc: other@a.test' },
  now: 0,
  began: [{ id: 'web', summary: 'web is down', cause: 'it crashes', next: 'run balsactl why pod/web', since: 0 }],
  ended: [],
};

const configOf = (hash: string): string => `
pki own cert "/var/spool/test/cert.pem"
pki own key "/var/spool/test/key.pem"
table logins { me = "${hash}" }
table people { "owner@a.test" = owner }
listen on 127.0.0.1 port 587 hostname localhost tls-require pki own auth <logins>
listen on 127.0.0.2 port 587 hostname localhost tls-require pki own auth <logins>
listen on 127.0.0.1 port 465 hostname localhost smtps pki own auth <logins>
listen on 127.0.0.1 port 25 hostname localhost
action mailbox maildir "/var/spool/test/mailbox" virtual <people>
match from any for domain "a.test" action mailbox
`;

/** Its users, directories and libraries exist only in a mount namespace. */
const launcher = `
mount -t tmpfs tmpfs /var/spool; mount -t tmpfs tmpfs /run; mkdir /var/spool/test; mount --bind . /var/spool/test
mount --bind "$0"/usr/libexec /usr/libexec; mount --bind passwd /etc/passwd; mount --bind group /etc/group
mount -t tmpfs tmpfs /var/lib; mkdir -p /var/lib/opensmtpd/empty; hostname localhost
libraries=/usr/lib/$(uname -m)-linux-gnu; mount --bind "$0$libraries" "$libraries"; exec "$0"/usr/sbin/smtpd -d -f smtpd.conf`;

async function startMailServer(directory: string): Promise<void> {
  const debian = fetched.smtpd();
  const users = ['root', 'opensmtpd', 'opensmtpq', 'owner'];
  const hash = execFileSync('openssl', ['passwd', '-6', password], { encoding: 'utf8' }).trim();
  writeFileSync(join(directory, 'smtpd.conf'), configOf(hash));
  writeFileSync(join(directory, 'passwd'), users.map((name, id) => `${name}:x:${id}:${id}::/:/bin/sh\n`).join(''));
  writeFileSync(join(directory, 'group'), users.map((name, id) => `${name}:x:${id}:\n`).join(''));
  for (const path of ['mailbox', 'mailbox/new']) {
    mkdirSync(join(directory, path));
    chmodSync(join(directory, path), 0o777);
  }
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=mail -addext subjectAltName=IP:127.0.0.1';
  execFileSync('openssl', `${request} -keyout key.pem -out cert.pem`.split(' '), { cwd: directory, stdio: 'ignore' });

  const namespaces = ['--mount', '--uts', '--pid', '--kill-child'];
  const server = spawn('unshare', [...namespaces, 'sh', '-ec', launcher, debian], { cwd: directory });
  t.teardown(() => void server.kill('SIGKILL'));
  let log = '';
  server.stderr.on('data', (chunk) => {
    log += chunk;
  });
  await eventually('the mail server listens', () => {
    if (server.exitCode !== null) throw new Error(log);
    return execFileSync('ss', ['-Hltn', 'sport', '25'], { encoding: 'utf8' });
  });
}

if (inPrivateNetwork(t, import.meta.url)) {
  const directory = t.testdir();
  await startMailServer(directory);
  const send = (notifyUrl: string, signal = new AbortController().signal) =>
    sendNews({ notifyUrl, notifyFormat: 'email' }, news, signal);

  /** Sends from a process that trusts the server's certificate. Returns the answer or the error for each URL. */
  async function sendTrusting(...urls: string[]): Promise<string[]> {
    const script = `import { sendNews } from '${import.meta.resolve('../../../daemon/health/notifications/receiver.ts')}';
      for (const notifyUrl of ${JSON.stringify(urls)})
        console.log(await sendNews({ notifyUrl, notifyFormat: 'email' }, ${JSON.stringify(news)}, new AbortController().signal).catch(String));`;
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: join(directory, 'cert.pem') };
    const args = [...process.execArgv, '--input-type=module', '-e', script];
    return (await promisify(execFile)(process.execPath, args, { env })).stdout.trim().split('\n');
  }

  async function takeMail(count: number): Promise<string[]> {
    const inbox = join(directory, 'mailbox/new');
    await eventually(`${count} mails`, () => readdirSync(inbox).length === count);
    return readdirSync(inbox).map((name) => {
      const mail = readFileSync(join(inbox, name), 'utf8');
      rmSync(join(inbox, name));
      return mail;
    });
  }

  await t.test('mail arrives by STARTTLS and by TLS, and each refusal has its cause', async (t) => {
    const answers = await sendTrusting(
      `smtp://${login}@127.0.0.1?to=owner@a.test`,
      `smtps://${login}@127.0.0.1?to=owner@a.test`,
      `smtp://${login}@127.0.0.1?to=owner@a.test,nobody@a.test`,
      `smtp://${login}@127.0.0.1?to=nobody@a.test`,
      `smtp://${login}x@127.0.0.1?to=owner@a.test`,
      `smtp://${login}@127.0.0.2?to=owner@a.test`,
    );
    t.match(answers, [
      '127.0.0.1 has accepted the mail',
      '127.0.0.1 has accepted the mail',
      /has refused 1 of 2 recipients$/,
      /answered 5\d\d to RCPT TO$/,
      /answered 535 to AUTH PLAIN$/,
      /cannot send through 127.0.0.2: .*does not match certificate/,
    ]);
    t.notMatch(answers.join(), 's3cr3t');

    for (const mail of await takeMail(3)) {
      t.match(mail, /with ESMTPSA/);
      t.match(mail, /^Subject: =\?UTF-8\?Q\?B=C3=BCro_Bcc/m);
      t.match(mail, /^Importance: High/im);
      t.match(mail, 'Problem: web is down\nCause: it crashes\nNext: run balsactl why pod/web');
      t.notMatch(mail, /^Bcc/m);
    }
  });

  await t.test('the password goes to no server that is not verified', async (t) => {
    await t.rejects(send(`smtp://${login}@127.0.0.1?to=owner@a.test`), /self-signed certificate/);
    await t.rejects(send(`smtps://${login}@127.0.0.1?to=owner@a.test`), /self-signed certificate/);
    await t.rejects(send(`smtp://${login}@127.0.0.1:25?to=owner@a.test`), /answered 50\d to STARTTLS/);
  });

  await t.test('a relay without TLS takes mail if the URL says so', async (t) => {
    await send('smtp://127.0.0.1?from=balsa@a.test&to=owner@a.test&starttls=false');
    t.match(await takeMail(1), [/^From: Balsa <balsa@a.test>$/m]);
  });

  await t.test('a stop closes the connection to a server that hangs', async (t) => {
    const silent = createServer().listen(2525, '127.0.0.1');
    t.teardown(() => void silent.close());
    for (const scheme of ['smtp', 'smtps']) {
      const stop = new AbortController();
      const refused = t.rejects(send(`${scheme}://127.0.0.1:2525?to=owner@a.test`, stop.signal), /cannot send through/);
      const [socket] = await once(silent, 'connection');
      if (scheme === 'smtps') await once(socket, 'data');
      stop.abort();
      await Promise.all([refused, once(socket.resume(), 'close')]);
    }
  });
}
