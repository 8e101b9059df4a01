import t from 'tap';
import { inspectAdvice, pullAdvice } from './image-advice.ts';

t.test('a short name that CRI-O refuses is told the setting', async (t) => {
  const unknown = 'short-name "nginx:1" did not resolve to an alias and no unqualified-search registries are defined';
  const ambiguous = 'short name mode is enforcing, but image name nginx:1 returns ambiguous list';
  t.match(inspectAdvice(unknown), 'unqualified-search-registries = ["docker.io"]');
  t.match(pullAdvice('nginx:1', ambiguous, false, 'cri-o'), 'unqualified-search-registries = ["docker.io"]');
  t.equal(inspectAdvice('connection refused'), '');
});
