import { execFileSync } from 'node:child_process';
import { join, resolve } from 'node:path';
import * as fc from 'fast-check';
import t from 'tap';
import { readVariables, withVariables } from '../../daemon/config/environment-file.ts';
import { inheritedProxy, variablesOf } from './service-options.ts';

const before = '# Options of balsad\n# BALSA_TOKEN=example\nBALSA_ROLE=agent\nBALSA_TOKEN=secret\n';

t.test('variables are set and taken away, and nothing else changes', async (t) => {
  t.equal(
    withVariables(before, { BALSA_TOKEN: undefined, BALSA_ROLE: 'server,agent', BALSA_JOIN: '10.0.0.1' }),
    '# Options of balsad\n# BALSA_TOKEN=example\nBALSA_ROLE=server,agent\nBALSA_JOIN=10.0.0.1\n',
  );
  t.equal(withVariables('', { A: undefined }), '\n');
  t.equal(withVariables(before, {}), before);
});

t.test('a shell reads the value that was set', async (t) => {
  for (const value of ['plain', 'two words', `"quotes" and 'more'`, '$HOME `id` \\n', '']) {
    const file = join(t.testdir({ options: withVariables('', { VALUE: value }) }), 'options');
    t.equal(execFileSync('sh', ['-c', '. "$0"; printf %s "$VALUE"', file], { encoding: 'utf8' }), value);
  }
});

t.test('what was set is read back', async (t) => {
  await fc.assert(
    fc.property(fc.string(), (value) => readVariables(withVariables(before, { VALUE: value }))['VALUE'] === value),
  );
  t.same(readVariables(`# A=1\n B = 'two words' \nC=a\\ b\nD=\n`), { B: 'two words', C: 'a b', D: '' });
});

t.test('flags become variables that mean the same to the service', async (t) => {
  t.same(variablesOf({ config: 'balsad.yaml', dataDir: 'data', pluginDir: '', role: 'agent', start: true }), {
    BALSA_CONFIG: resolve('balsad.yaml'),
    BALSA_DATA_DIR: resolve('data'),
    BALSA_PLUGIN_DIR: '',
    BALSA_ROLE: 'agent',
  });
  t.throws(() => variablesOf({ token: 'one\nBALSA_ROLE=server' }), /--token: the value must be one line/);
});

t.test("the service gets the shell's proxy, unless it has its own", async (t) => {
  const env = { https_proxy: 'http://proxy:3128', NO_PROXY: '.corp', HTTP_PROXY: '', HOME: '/root' };
  t.strictSame(inheritedProxy({}, env), { HTTPS_PROXY: 'http://proxy:3128', NO_PROXY: '.corp' });
  t.strictSame(inheritedProxy({ https_proxy: '' }, env), {});
});
