import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { hasStartedWith, startDigest, startRecord } from './start-record.ts';

t.test('the digest changes with what containerd reads at its start, and with nothing else', async (t) => {
  const directory = t.testdir({ containerd: '', 'spec.json': '', 'ca.pem': '', cas: { 'a.pem': '' }, state: {} });
  const at = (name: string) => join(directory, name);
  writeFileSync(at('config.toml'), `state = "${at('state')}"\nbase_runtime_spec = "${at('spec.json')}"\n`);
  const env: Record<string, string> = { SSL_CERT_FILE: at('ca.pem'), SSL_CERT_DIR: at('cas') };
  const digest = () => startDigest({ program: at('containerd'), args: [], env }, at('config.toml'));
  const isChangedBy = (change: () => unknown) => {
    const before = digest();
    change();
    return digest() !== before;
  };

  for (const file of ['containerd', 'config.toml', 'spec.json', 'ca.pem', 'cas/a.pem', 'cas/new.pem'])
    t.ok(
      isChangedBy(() => appendFileSync(at(file), '#')),
      file,
    );
  t.ok(isChangedBy(() => Object.assign(env, { HTTPS_PROXY: 'http://proxy.invalid' })));
  t.notOk(isChangedBy(() => writeFileSync(at('state/pod'), '')));
});

t.test('a record holds for one process', async (t) => {
  const file = join(t.testdir(), 'record');
  t.notOk(hasStartedWith(file, 7, 'a'));
  writeFileSync(file, startRecord(7, 'a'));
  t.same(
    [hasStartedWith(file, 7, 'a'), hasStartedWith(file, 8, 'a'), hasStartedWith(file, 7, 'b')],
    [true, false, false],
  );
});
