// Runs the code blocks of docs/guide/tutorial.md on three machines, and pulls the plug of the database's.
// What the machines cannot have has a stand-in: Docker, the image of PostgreSQL, S3 and ntfy.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { imageArchive } from '../../../scripts/image-archive.mjs';
import { staticBusybox } from '../../../scripts/prerequisites.mjs';
import { withCleanUp } from '../../bench/common/clean-up.ts';
import { pages } from '../../docs/pages.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { startReceiver } from '../../harness/receiver.ts';
import { hostImage } from '../hosts/image.ts';
import { writePostgresImage } from '../hosts/postgres.ts';
import { Site } from '../hosts/site.ts';
import { installCommand, retry } from '../hosts/story.ts';
import { networkd } from '../hosts/table.ts';
import { finish, log, optionsOf } from '../program.ts';

const options = optionsOf('tutorial');
const { blocks } = pages.find(({ path }) => path === 'docs/guide/tutorial.md')!;

async function writeApplicationImage(directory: string): Promise<void> {
  const files = [
    { name: 'busybox', mode: 0o755, content: readFileSync(staticBusybox()) },
    { name: 'index.html', mode: 0o644, content: Buffer.from('my application') },
  ];
  const config = { Cmd: ['/busybox', 'httpd', '-f', '-p', '8080'] };
  const { archive } = await imageArchive([{ name: 'docker.io/library/app:1', files, config }]);
  writeFileSync(join(directory, 'app.tar'), archive);
}

function startS3({ client, share }: Site): string {
  mkdirSync(join(share, 's3/backups'), { recursive: true });
  const flags = ['--addr=:9000', '--auth-key=key,secret', '--config=/dev/null', join(share, 's3')];
  spawn(...client.enter([join(fetched.rclone(), 'bin/rclone'), 'serve', 's3', ...flags]), { stdio: 'ignore' });
  return `http://${client.address}:9000`;
}

const hasPassed = await withCleanUp(async (scope) => {
  const site = new Site(scope, options.out);
  await site.addRelease(options.archive);
  await Promise.all([writeApplicationImage(site.share), writePostgresImage(site.share)]);
  const receiver = await startReceiver(site.client);
  const hosts = site.addHosts(['node-1', 'node-2', 'node-3'], hostImage({ customize: networkd }));
  const first = hosts[0]!;
  const pool = `${site.wires.prefix}.100`;
  const standIns: Record<string, string> = {
    'sh install.sh <archive>': installCommand,
    '10.0.0.100': pool,
    '10.0.0.1': first.address,
    'docker build -t app:1 .': 'balsactl image import /mnt/postgres.tar',
    'docker save app:1': 'cat /mnt/app.tar',
    'image: postgres:17': `image: balsa.local/postgres:17
          command: [sh, -ec, 'test -e pgdata || tar xf /pgdata.tar; exec postgres -h 0.0.0.0']`,
    'https://s3.example.com': startS3(site),
    '<key>': 'key',
    '<secret>': 'secret',
    'https://ntfy.sh/<topic>': receiver.url,
  };

  const unread = [...blocks];
  /** Returns the next blocks as a script. A YAML block is a file, which its first line names. */
  const next = (count = 1): string => {
    const scripts = unread
      .splice(0, count)
      .map(({ language, text }) => (language ? `cat > ${/^# (\S+)/.exec(text)![1]} <<'END'\n${text}\nEND` : text));
    const script = ['cd /root', 'export KUBECONFIG=/var/lib/balsa/admin.kubeconfig', ...scripts].join('\n');
    return Object.entries(standIns).reduce((text, [written, used]) => text.replaceAll(written, used), script);
  };
  const expectMessage = (pattern: RegExp) =>
    eventually(`a message with ${pattern}`, () => receiver.requests.some(({ body }) => pattern.test(body)), 240_000);

  const steps: Record<string, () => Promise<unknown>> = {
    async 'three servers'() {
      await Promise.all(hosts.map((host) => host.powerOn()));
      for (const host of hosts) await retry(host, "ip route | grep 'default via'");
      standIns['<token>'] = /\S+@sha256:\w+/.exec(await first.sh(next()))![0];
      const joining = next();
      for (const host of hosts.slice(1)) await host.sh(joining);
      await first.sh(next());
    },
    async 'an image'() {
      await first.sh(next());
      await site.expectAnswer(/my application/, `${pool}:8000`);
    },
    async HTTPS() {
      await first.sh(next());
      const certificate = join(site.share, 'tls.crt');
      writeFileSync(certificate, await first.sh('cat /root/tls.crt'));
      for (const { address } of hosts) {
        const name = ['--cacert', certificate, '--resolve', `app.example:443:${address}`];
        await site.expectAnswer(/my application/, ...name, 'https://app.example/');
      }
    },
    'a database': () => first.sh(next(2)),
    'a backup': () => first.sh(next(2)),
    notifications: () => first.sh(next()),
    async 'a plug'() {
      await retry(first, 'balsactl volume list | grep -w Protected');
      const name = /^db-0 .* (node-\d) /m.exec(await first.sh(next()))![1]!;
      const dead = hosts.find((host) => host.name === name)!;
      const live = hosts.find((host) => host !== dead)!;
      await dead.cutPower();
      const cutAt = performance.now();
      assert.match(await retry(live, next()), /still here/);
      log(`the database answered ${((performance.now() - cutAt) / 1000).toFixed(0)} s after the cut`);
      await site.expectAnswer(/my application/, `${pool}:8000`);
      await expectMessage(RegExp(`Problem: Node ${name} `));

      await dead.powerOn();
      await retry(live, 'balsactl volume list | grep -w Protected; balsactl status');
      await expectMessage(RegExp(`Over: Node ${name} `));
      assert.deepEqual(unread, []);
    },
  };
  return site.judge('tutorial', steps, options.hold);
});
finish(hasPassed);
