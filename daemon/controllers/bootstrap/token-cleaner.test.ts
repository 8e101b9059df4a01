import t from 'tap';
import { formatTime } from '../../apimachinery/time.ts';
import { secrets } from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';

t.test('a token goes when its time is over, and nothing else', async (t) => {
  await using cluster = new TestCluster({ controllers: ['token-cleaner-controller'] });
  const { client, clock } = cluster;
  const make = (name: string, seconds: number | undefined, type = 'bootstrap.kubernetes.io/token') => {
    const end = seconds === undefined ? 'some day' : formatTime(new Date(clock.now() + seconds * 1000));
    const data = { expiration: Buffer.from(end).toString('base64') };
    return client.create(secrets, { metadata: { name, namespace: 'kube-system' }, type, data });
  };
  await make('bootstrap-token-past', -1);
  await make('bootstrap-token-soon', 30);
  await make('bootstrap-token-late', 3600);
  await make('bootstrap-token-odd', undefined);
  await make('other', -1, 'Opaque');
  const names = async () => (await client.list(secrets)).items.map(({ metadata }) => metadata.name).sort();
  await cluster.start();
  t.same(await names(), ['bootstrap-token-late', 'bootstrap-token-odd', 'bootstrap-token-soon', 'other']);
  await cluster.advance(31);
  t.same(await names(), ['bootstrap-token-late', 'bootstrap-token-odd', 'other']);
});

t.test('a token that is extended at the last moment stays', async (t) => {
  await using cluster = new TestCluster({ controllers: ['token-cleaner-controller'] });
  const [token] = cluster.client.seed(secrets, {
    metadata: { name: 'token', namespace: 'kube-system' },
    type: 'bootstrap.kubernetes.io/token',
    data: { expiration: btoa('2020-01-01T00:00:00Z') },
  });
  cluster.client.react(({ verb }) => {
    if (verb === 'delete') cluster.client.seed(secrets, { ...token, data: {} });
  });
  await cluster.start();
  t.same(await cluster.names(secrets), ['kube-system/token']);
});
