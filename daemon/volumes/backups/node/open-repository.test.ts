import { existsSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { installRestic } from '../restic/testing/fake-restic.ts';
import { openRepository } from './open-repository.ts';

const context = {
  kubelet: { logger: { debug: () => {} } },
  input: { repository: { location: '/backups', password: 'p', env: {} }, facts: { cluster: 'c', volume: 'v' } },
};

t.test('stale locks are removed, with one restic at a time', async (t) => {
  const { directory, calls } = installRestic(t, 'mkdir running || : > overlap; sleep 0.3; rmdir running');
  await openRepository(context, {});
  t.ok(calls().includes('unlock'));
  t.notOk(existsSync(join(directory, 'overlap')));
});

t.test('a node that must keep locks removes none', async (t) => {
  const { calls } = installRestic(t, '');
  await openRepository(context, { keepsLocks: true });
  t.strictSame(new Set(calls()), new Set(['snapshots']));
});
