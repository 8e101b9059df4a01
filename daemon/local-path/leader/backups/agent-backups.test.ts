import t from 'tap';
import { parseBackupConfig } from '../../../config/backup-config.ts';
import { installRestic } from '../../../restic/testing/fake-restic.ts';
import { prepareAgentBackup, restoreOnAgent } from './agent-backups.ts';

const context = { operation: { target: { node: 'n', volume: 'v' } }, signal: new AbortController().signal };

for (const step of [prepareAgentBackup, restoreOnAgent])
  t.test(`${step.name} shares a storage's credentials only with trustAgents`, async (t) => {
    installRestic(t, 'echo restic has run >&2; exit 1');
    const run = (text) => step(parseBackupConfig(`password: p\n${text}`), context, { storedIn: 'volume-v' });
    await t.rejects(run('repository: b2:bucket'), { message: /add trustAgents: true/ });
    await t.rejects(run('repository: b2:bucket\ntrustAgents: true'), { message: /restic has run/ });
    await t.rejects(run('repository: /backups'), { message: /restic has run/ });
  });
