import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { writeBundledLicences } from './bundled-licences.ts';

t.test('each bundled version of a package has its terms, and no other package', async (t) => {
  const root = t.testdir();
  const install = (path: string, manifest: object, files: Record<string, string> = {}): string => {
    const directory = join('node_modules', path);
    mkdirSync(join(root, directory), { recursive: true });
    const all = { 'index.js': '', ...files, 'package.json': JSON.stringify({ name: path, version: '1', ...manifest }) };
    for (const [name, text] of Object.entries(all)) writeFileSync(join(root, directory, name), text);
    return join(directory, 'index.js');
  };
  for (const name of ['node-addon-api', '@kubernetes/client-node', 'kubernetes-types'])
    install(name, { license: 'MIT' });
  writeBundledLicences(root, [install('dropped', { license: 'MIT' })]);
  writeBundledLicences(root, [
    'daemon/main.ts',
    install('a', {}, { LICENSE: 'one' }),
    install('@s/b/node_modules/a', { name: 'a', version: '2' }, { COPYING: 'two' }),
    install('@s/b', { license: 'BSD-3-Clause' }, { 'index.js': '// Copyright B\n// Terms\nrun();\n' }),
  ]);
  const out = join(root, 'dist/licences/npm');
  t.same(readdirSync(out).sort(), ['@kubernetes', '@s', 'a@1', 'a@2', 'kubernetes-types@1', 'node-addon-api@1']);
  t.same(
    ['a@1/LICENSE', 'a@2/COPYING', '@s/b@1/NOTICE'].map((file) => readFileSync(join(out, file), 'utf8')),
    ['one', 'two', '// Copyright B\n// Terms\n'],
  );
  t.throws(() => writeBundledLicences(root, [install('silent', {})]), /silent states no licence/);
});
