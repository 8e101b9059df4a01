import t from 'tap';
import { eventually } from '../../lib/testing/eventually.ts';
import { serveApi } from '../testing/serve-api.ts';

t.setTimeout(120_000);

t.test("a namespace's flood of Events fills neither the store nor the others' share", async (t) => {
  const { http } = await serveApi(t, { logLevel: 'silent', settings: { maxStoredBytes: '4Mi' } });
  const path = (namespace: string) => `/api/v1/namespaces/${namespace}/events`;
  const record = (namespace: string, name: string, message = '') =>
    http.post(path(namespace), { metadata: { name }, involvedObject: { kind: 'Pod', namespace, name }, message });
  const names = async (namespace: string) =>
    (await http.get(path(namespace))).body.items.map(({ metadata }) => metadata.name);

  await record('kube-system', 'quiet');
  for (let round = 0; round < 4; round++) {
    for (let index = 10; index < 40; index++) await record('default', `e${round}${index}`, 'x'.repeat(50_000));
    await eventually('Events are within 512 KiB', async () => (await names('default')).length <= 10);
  }
  const kept = await names('default');
  t.ok(kept.length >= 8, 'no more go than must');
  t.same(kept, Array.from({ length: 30 }, (_, index) => `e3${index + 10}`).slice(-kept.length), 'the newest stay');
  t.same(await names('kube-system'), ['quiet']);
});
