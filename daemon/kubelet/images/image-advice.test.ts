import { join } from 'node:path';
import t from 'tap';
import { k3sRegistriesAdvice } from './image-advice.ts';

t.test("only a host that has k3s's registries.yaml is told that it is not read", async (t) => {
  const directory = t.testdir({ 'registries.yaml': '' });
  t.match(k3sRegistriesAdvice(join(directory, 'registries.yaml')), /does not read .*--registry-auth-file/);
  t.equal(k3sRegistriesAdvice(join(directory, 'absent.yaml')), '');
});
