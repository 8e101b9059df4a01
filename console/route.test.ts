import t from 'tap';
import { objectLink, parseRoute, resourcesLink, workloadsLink } from './route.ts';

t.test('links lead back to what they were made of', async (t) => {
  for (const text of ['web', 'a/b?c#d&e=%', '<b> ü+']) {
    const target = { kind: 'ClusterRole', namespace: '', name: text };
    t.same(parseRoute(objectLink(target, 'yaml')), { view: 'object', target, tab: 'yaml' });
    const filter = { namespace: 'shop', search: text, unhealthy: true };
    t.same(parseRoute(workloadsLink(filter)), { view: 'workloads', filter });
    const list = { kind: 'Widget.example.com', namespace: 'shop', search: text };
    t.same(parseRoute(resourcesLink(list)), { view: 'resources', filter: list });
  }
  for (const hash of ['', '#', '#/object/Pod', '#/%']) t.same(parseRoute(hash), { view: 'overview' });
});
