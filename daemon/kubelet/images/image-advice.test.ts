import { join } from 'node:path';
import t from 'tap';
import { inspectAdvice, k3sRegistriesAdvice, pullAdvice } from './image-advice.ts';

t.test("only a host that has k3s's registries.yaml is told that it is not read", async (t) => {
  const directory = t.testdir({ 'registries.yaml': '' });
  t.match(k3sRegistriesAdvice(join(directory, 'registries.yaml')), /does not read .*--registry-auth-file/);
  t.equal(k3sRegistriesAdvice(join(directory, 'absent.yaml')), '');
});

t.test('a short name that CRI-O refuses is told the setting', async (t) => {
  const unknown = 'short-name "nginx:1" did not resolve to an alias and no unqualified-search registries are defined';
  const ambiguous = 'short name mode is enforcing, but image name nginx:1 returns ambiguous list';
  t.match(inspectAdvice(unknown), 'unqualified-search-registries = ["docker.io"]');
  t.match(pullAdvice('nginx:1', ambiguous, false, 'cri-o'), 'unqualified-search-registries = ["docker.io"]');
  t.equal(inspectAdvice('connection refused'), '');
});
