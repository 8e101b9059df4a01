import t from 'tap';
import { configmaps, storageclasses } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import type { K3sConfig } from '../config/k3s/k3s-config.ts';
import { readScheduleConfig, scheduleName, scheduleOf } from '../snapshots/schedule-config.ts';
import { applyK3sObjects } from './k3s-objects.ts';

t.test('a schedule of 0.3.0 gets its times of day, unless it was changed since', async (t) => {
  for (const [everySeconds, expected] of [
    ['86400', '0 3 * * *'],
    ['600', undefined],
  ]) {
    const client = new FakeClient();
    const annotations = { 'balsa.io/k3s-config': '{"everySeconds":86400}' };
    client.seed(configmaps, {
      metadata: { namespace: 'kube-system', name: scheduleName, annotations },
      data: { everySeconds },
    });
    const apply = async (cron: string) => {
      await applyK3sObjects(client, { schedule: { everySeconds: 86_400, cron } } as K3sConfig);
      return scheduleOf(await readScheduleConfig(client)).cron;
    };
    t.equal(await apply('0 3 * * *'), expected);
    t.equal(await apply('0 4 * * *'), '0 4 * * *', 'an edit applies');
    t.equal(await apply(''), undefined);
  }
});

t.test('the class local-path stays while the API would refuse its successor', async (t) => {
  const client = new FakeClient();
  const key = { name: 'local-path' };
  client.seed(storageclasses, { metadata: key, provisioner: 'balsa.io/local-path', reclaimPolicy: 'Retain' });
  const apply = (): Promise<void> => applyK3sObjects(client, { localPath: '/data' } as K3sConfig);
  const { restore } = t.capture(client, 'create', () => Promise.reject(new Error('failed calling webhook')));
  await t.rejects(apply(), /failed calling webhook/);
  restore();
  await apply();
  t.match(await client.get(storageclasses, key), { reclaimPolicy: 'Retain', parameters: { path: '/data' } });
});
