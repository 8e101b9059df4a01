import { readFileSync, writeFileSync } from 'node:fs';
import t from 'tap';
import { parseBackupConfig } from '../../../config/backup-config.ts';
import { resticsPerQueue } from '../restic/queues.ts';
import { installRestic } from '../restic/testing/fake-restic.ts';
import { prepareAgentBackup, restoreOnAgent } from './agent-backups.ts';

const context = {
  volume: { spec: {} },
  operation: { target: { node: 'n', volume: 'v' } },
  signal: new AbortController().signal,
};

for (const step of [prepareAgentBackup, restoreOnAgent])
  t.test(`${step.name} shares a storage's credentials only with trustAgents`, async (t) => {
    const { directory } = installRestic(t, 'echo restic has run >&2; exit 1');
    const run = (text) => step(parseBackupConfig(`password: p\n${text}`), context, { storedIn: 'volume-v' });
    await t.rejects(run('repository: swift:bucket:/'), { message: /add trustAgents: true/ });
    await t.rejects(run('repository: swift:bucket:/\ntrustAgents: true'), { message: /restic has run/ });
    await t.rejects(run('repository: /backups'), { message: /restic has run/ });

    const installRclone = (version) =>
      writeFileSync(`${directory}/rclone`, `#!/bin/sh\necho rclone v${version}`, { mode: 0o755 });
    installRclone('1.53.3');
    await t.rejects(run('repository: b2:bucket'), { message: /install rclone 1.60 or newer on every server/ });
    await t.rejects(run('repository: b2:bucket\ntrustAgents: true'), { message: /restic has run/ });
    installRclone('1.60.1-DEV');
    await t.rejects(run('repository: azure:bucket:/'), { message: /install rclone 1.61/ });
    for (const storage of ['b2:bucket', 'gs:bucket:/', 'azure:bucket:/\nenv: {AZURE_ACCOUNT_KEY: k}'])
      await t.rejects(run(`repository: ${storage}`), { message: /restic has run/ });
  });

for (const step of [prepareAgentBackup, restoreOnAgent])
  t.test(`${step.name} runs few restics at once for a namespace with many claims`, async (t) => {
    const script = 'touch run.$$; sleep 0.1; echo run.* | wc -w >> counts; rm run.$$; exit 1';
    const { directory } = installRestic(t, script);
    const config = parseBackupConfig('password: p\nrepository: /backups');
    await Promise.allSettled(Array.from({ length: 8 }, () => step(config, context, { storedIn: 'volume-v' })));

    const counts = readFileSync(`${directory}/counts`, 'utf8').trim().split('\n').map(Number);
    t.equal(counts.length, 8);
    t.ok(Math.max(...counts) <= resticsPerQueue.ofNamespace, `restics at once: ${counts}`);
  });
