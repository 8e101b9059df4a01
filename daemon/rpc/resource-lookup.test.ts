import t from 'tap';
import { lookupResource } from './resource-lookup.ts';

t.test("a resource is found although its group's preferred version lacks it", async (t) => {
  const versions = [{ groupVersion: 'shop/v2' }, { groupVersion: 'shop/v1' }];
  const documents = {
    '/apis': { groups: [{ name: 'shop', versions, preferredVersion: versions[0] }] },
    '/apis/shop/v1': { resources: [{ name: 'widgets', kind: 'Widget' }] },
  };
  const json = async ({ path }) => ({ value: documents[path] ?? { resources: [] } });
  t.match(await lookupResource({ json }, 'widgets'), { group: 'shop', version: 'v1' });
});
