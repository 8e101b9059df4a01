import t from 'tap';
import { inFieldOrder } from './field-order.ts';

t.test('a shown object has its fields in the order of its type', async (t) => {
  const pod = {
    metadata: { labels: { b: '1', a: '2' }, name: 'x' },
    spec: { nodeName: 'n', containers: [{ image: 'i', name: 'c' }] },
    apiVersion: 'v1',
    kind: 'Pod',
  };
  t.equal(
    JSON.stringify(inFieldOrder('io.k8s.api.core.v1.Pod', pod)),
    '{"kind":"Pod","apiVersion":"v1","metadata":{"name":"x","labels":{"a":"2","b":"1"}},' +
      '"spec":{"containers":[{"name":"c","image":"i"}],"nodeName":"n"}}',
  );
});
