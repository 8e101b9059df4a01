import t from 'tap';
import { serveApi } from '../testing/serve-api.ts';

const { http } = await serveApi(t);
const pods = '/api/v1/namespaces/default/pods';
await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
await http.post(pods, { metadata: { name: 'p' }, spec: { containers: [{ name: 'c', image: 'i' }] } });

t.test('a binding cannot give a pod what its own validation refuses', async (t) => {
  const refusedFields = async (metadata: object, name: string) => {
    const { body } = await http.post(`${pods}/p/binding`, { metadata: { name: 'p', ...metadata }, target: { name } });
    return body.details?.causes.map(({ field }) => field);
  };
  t.same(await refusedFields({}, 'Not_A_Node'), ['target.name']);
  t.same(await refusedFields({ labels: { a: 'b c' } }, 'n'), ['metadata.labels']);
  t.same(await refusedFields({ annotations: { 'a b': '' } }, 'n'), ['metadata.annotations']);
  t.equal(await refusedFields({ labels: { a: 'b' } }, 'n'), undefined);
});
