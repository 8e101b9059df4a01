import { mock } from 'node:test';
import t from 'tap';
import { startTestingServer } from '../../api/testing/server.ts';
import { apiError } from '../../apimachinery/api-error.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import { pods, serviceaccounts } from '../../apimachinery/types/resources.ts';
import { until } from '../../lib/testing/eventually.ts';
import { recordingLogger } from '../../lib/testing/recording-logger.ts';
import { StatusManager } from './status-manager.ts';

async function apiWithPod(t) {
  const server = await startTestingServer();
  t.teardown(() => server.stop());
  const admin = server.api.clientFor({ name: 'admin', groups: ['system:masters'] });
  await admin.create(serviceaccounts, { metadata: { namespace: 'default', name: 'default' } });
  return { admin, web: await admin.create(pods, pod('web')) };
}

/** Shows the pod to the manager as the watch would, and skips the manager's delay. */
async function observe(manager: StatusManager, seen): Promise<void> {
  mock.timers.enable({ apis: ['setTimeout'] });
  manager.observe(seen);
  mock.timers.runAll();
  mock.timers.reset();
  await new Promise(setImmediate);
}

t.test('a status that was stored without an answer is taken back', async (t) => {
  const { admin, web } = await apiWithPod(t);
  let writes = 0;
  const client = {
    async patch(...args) {
      const stored = await admin.patch(...args);
      if (++writes === 2) throw apiError('Timeout', 'no answer');
      return stored;
    },
  };
  const { logger, lines } = recordingLogger();
  const manager = new StatusManager(client, logger);
  const conditions = async () => (await admin.get(pods, web.metadata)).status.conditions.map(({ type }) => type).sort();
  const ready = { ...web.status, conditions: [{ type: 'Ready', status: 'True' }] };

  manager.set(web, ready);
  await manager.flush(web.metadata.uid);
  manager.set(web, { ...ready, conditions: [...ready.conditions, { type: 'PodResizeInProgress', status: 'True' }] });
  await until(() => lines.length > 0);
  t.same(await conditions(), ['PodResizeInProgress', 'Ready']);
  manager.set(web, ready);
  await manager.flush(web.metadata.uid);
  t.same(await conditions(), ['Ready']);
});

t.test('a delayed status is written unless a newer one replaces it', async (t) => {
  const written: string[] = [];
  const client = {
    async patch(_resource, _key, patch) {
      written.push(patch.status.message);
      return patch;
    },
  };
  const manager = new StatusManager(client, recordingLogger().logger);
  const web = pod('web', {}, { uid: 'web' });
  manager.set(web, { message: 'replaced' }, 1);
  manager.set(web, { message: 'running' });
  await manager.flush('web');
  manager.set(web, { message: 'pulling' }, 1);
  t.same(written, ['running']);
  await manager.flush('web');
  t.same(written, ['running', 'pulling']);
});

t.test('a watch that is behind our own write causes no other', async (t) => {
  let writes = 0;
  const client = {
    patch: async (_resource, _key, { status }) => ({ metadata: { resourceVersion: `${9 + ++writes}` }, status }),
  };
  const manager = new StatusManager(client, recordingLogger().logger);
  const pending = (resourceVersion: string) => pod('web', {}, { uid: 'web', resourceVersion });
  manager.set(pending('9'), { phase: 'Running' });
  await observe(manager, pending('9'));
  t.equal(writes, 1);
  await observe(manager, pending('11'));
  t.ok(writes > 1, "another's later change does");
});

t.test('a running pod that another client marks as Failed gets its phase back', async (t) => {
  const { admin, web } = await apiWithPod(t);
  const manager = new StatusManager(admin, recordingLogger().logger);
  manager.set(web, { ...web.status, phase: 'Running' });
  await manager.flush(web.metadata.uid);

  const patch = { status: { phase: 'Failed', reason: 'Evicted' } };
  const failed = await admin.patch(pods, web.metadata, patch, { type: 'merge', subresource: 'status' });
  await observe(manager, failed);
  await manager.flush(web.metadata.uid);

  const { phase, reason } = (await admin.get(pods, web.metadata)).status;
  t.strictSame({ phase, reason }, { phase: 'Running', reason: undefined });
});
