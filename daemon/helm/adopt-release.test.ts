import t from 'tap';
import { adoptRevisionAnnotation, helmcharts, untrustedLabel } from '../apimachinery/balsa/helm-chart.ts';
import { secrets } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { readAdoptedHistory } from './adopt-release.ts';

t.test('an approved record is adopted with the values of the import, not with later ones', async (t) => {
  const client = new FakeClient();
  const key = { namespace: 'team', name: 'app' };
  const labels = { owner: 'helm', name: 'app', version: '1', status: 'deployed', [untrustedLabel]: 'true' };
  client.seed(secrets, { metadata: { ...key, labels } });
  client.seed(helmcharts, { metadata: { ...key, generation: 1, annotations: { [adoptRevisionAnnotation]: '1/1' } } });
  const historyWith = async (hash: string) =>
    readAdoptedHistory(client, await client.get(helmcharts, key), { ...key, driver: 'secret' }, hash);

  for (const hash of ['imported', 'later']) t.match(await historyWith(hash), [{ isOurs: false }]);
  await client.patch(secrets, key, { metadata: { labels: { [untrustedLabel]: null } } }, { type: 'merge' });
  t.match(await historyWith('later'), [{ isOurs: true, hash: 'imported' }]);
});
