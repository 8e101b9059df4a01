import t from 'tap';
import { configmaps } from '../apimachinery/types/resources.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { hostRecord, writeHostRecord } from './host-record.ts';
import { withinRecord } from './record-shares.ts';

const lines = (namespace, count, length = 200) =>
  Array.from({ length: count }, (_, index) => `${index}.${'a'.repeat(length + (index % 7))} ${namespace} 1`);
const bytes = (data) => Object.values(data).join('').length;

t.test('only the largest namespace loses lines, new ones first, and the order stays', async (t) => {
  const old = ['z.example tenant 1', ...lines('tenant', 10, 240), ...lines('medium', 2000)];
  const wanted = [...old, ...lines('tenant', 6000), 'shop.example shop 2'];
  const { hosts } = withinRecord({ hosts: wanted.join('\n') }, { hosts: old.join('\n') });
  t.ok(hosts.length <= 2 ** 20 && hosts.length > 2 ** 20 - 300, `${hosts.length} bytes`);
  t.ok(hosts.startsWith(old.join('\n')));
  t.ok(hosts.endsWith('\nshop.example shop 2'));
});

t.test('the writers of Ingresses and of routes share a full record, and come to rest', async (t) => {
  const client = new FakeClient();
  const writers = [
    { ingresses: [...lines('one', 6000, 30), ...lines('one', 6000), 'shop.example shop 1'].join('\n') },
    { routes: [...lines('two', 6000), 'wiki.example wiki 1'].join('\n') },
  ];
  const round = async () => {
    for (const data of writers) await writeHostRecord(client, (await client.list(configmaps)).items[0], data);
    return client.actions.length;
  };
  await round();
  t.equal(await round(), await round());
  const { data } = await client.get(configmaps, hostRecord);
  t.ok(bytes(data) <= 2 ** 20);
  t.match(data, { ingresses: /shop 1$/, routes: /wiki 1$/ });
});
