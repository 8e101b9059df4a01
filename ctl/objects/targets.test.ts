import t from 'tap';
import { parseTargets } from './targets.ts';

t.test('objects and resources, in every way that kubectl takes them', async (t) => {
  const shown = (...words: string[]) => parseTargets(words).map(({ resource, name }) => `${resource}/${name}`);
  t.same(shown('pods'), ['pods/']);
  t.same(shown('deploy,svc'), ['deploy/', 'svc/']);
  t.same(shown('pod', 'a', 'b'), ['pod/a', 'pod/b']);
  t.same(shown('deploy,svc', 'web'), ['deploy/web', 'svc/web']);
  t.same(shown('pod/a', 'svc/web'), ['pod/a', 'svc/web']);
  t.ok(shown('all').includes('deployments.apps/'));
  for (const wrong of [['pod/a', 'b'], ['pod', 'svc/web'], ['pod/'], ['a/b/c'], ['pods,'], ['']])
    t.throws(() => parseTargets(wrong), wrong.join(' '));
});
