import t from 'tap';
import { serveApi } from '../testing/serve-api.ts';

const { server, http } = await serveApi(t);

const spec = { hostNetwork: false, containers: [{ name: 'a', image: 'a', env: [{ name: 'A', value: '' }] }] };

/** Puts an object into the store behind the server's back, and waits until the server has it. */
async function store(resource: string, object: object): Promise<string> {
  await server.store.put({
    key: Buffer.from(`/registry/${resource}/default/a`),
    value: Buffer.from(JSON.stringify(object)),
  });
  return (await http.get(`/api/v1/namespaces/default/${resource}/a`)).body.metadata.resourceVersion;
}

t.test('applying the same again later writes nothing, though it names values that are not stored', async (t) => {
  const apply = () =>
    http.patch('/api/v1/namespaces/default/podtemplates/a?fieldManager=m', 'apply-patch+yaml', {
      apiVersion: 'v1',
      kind: 'PodTemplate',
      metadata: { name: 'a' },
      template: { spec },
    });
  const { body } = await apply();
  body.metadata.managedFields[0].time = '2001-01-01T00:00:00Z';
  delete body.metadata.resourceVersion;
  const version = await store('podtemplates', body);
  t.equal((await apply()).body.metadata.resourceVersion, version);
});

t.test('a pod that was stored with its zero values can still be labelled', async (t) => {
  await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  const { body } = await http.post('/api/v1/namespaces/default/pods?dryRun=All', { metadata: { name: 'a' }, spec });
  await store('pods', { ...body, spec: { ...body.spec, hostNetwork: false } });
  const labelled = await http.merge('/api/v1/namespaces/default/pods/a', { metadata: { labels: { a: 'b' } } });
  t.match(labelled, { code: 200, body: { metadata: { generation: 1 } } });
});
