import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import t from 'tap';
import { projectRoot } from '../../scripts/lib/project-files.ts';
import { checks } from '../../scripts/lint/checks.ts';
import { cyclesIn } from '../../scripts/lint/layers.ts';

t.setTimeout(600_000);

/** Returns what a check says about a project of `files` with our configuration, and no git. */
function problems(check: string, files: Record<string, string>): string {
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'balsa-lint-'));
  const root = temporary.path;
  for (const name of ['biome.json', '.gitignore', '.clang-format', '.clang-tidy'])
    writeFileSync(join(root, name), readFileSync(join(projectRoot, name)));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), text);
  }
  return checks[check]!(root).join('\n');
}

t.test('imports point down only', async (t) => {
  const found = problems('layers', {
    'ctl/main.ts': "import '../daemon/lib/a.ts';",
    'ctl/loose.ts': '',
    'ctl/commands/a.ts': '',
    'ctl/output/up.ts': "import '../commands/a.ts';",
    'sdk/client.ts': "import '../daemon/api/a.ts';",
    'daemon/lib/a.ts': '',
    'daemon/api/a.ts': "import '../lib/a.ts';",
    'daemon/api/testing/fake.ts': "import '../../dns/a.ts';",
    'daemon/client/type.ts': "import type { A } from '../api/a.ts';",
    'daemon/dns/a.ts': "import '../lib/a.ts';",
    'daemon/dns/a.test.ts': "import '../api/testing/fake.ts';",
    'daemon/kubelet/dns/own.ts': '',
    'daemon/kubelet/good.ts': "import './dns/own.ts';",
    'daemon/kubelet/lazy.ts': "await import('../dns/a.ts');",
    'daemon/node/good.ts': "import '../api/a.ts'; import '../dns/a.ts';",
    'daemon/node/ctl.ts': "export * from '../../ctl/main.ts';",
    'daemon/node/fake.ts': "import '../api/testing/fake.ts';",
    'daemon/unknown/a.ts': '',
    'other/a.ts': '',
  });
  t.strictSame(found.replace(/: .*/g, '').split('\n').sort(), [
    'ctl/loose.ts is in no layer',
    'ctl/output/up.ts imports ctl/commands/a.ts',
    'daemon/client/type.ts imports daemon/api/a.ts',
    'daemon/kubelet/lazy.ts imports daemon/dns/a.ts',
    'daemon/node/ctl.ts imports ctl/main.ts',
    'daemon/node/fake.ts imports daemon/api/testing/fake.ts',
    'daemon/unknown is in no layer',
    'other is in no layer',
    'sdk/client.ts imports daemon/api/a.ts',
  ]);
});

t.test('volumes are imported through their entry files and their rules', async (t) => {
  const found = problems('layers', {
    'daemon/volumes/trash/rules/a.ts': '',
    'daemon/volumes/trash/node/a.ts': '',
    'daemon/volumes/entries/node/index.ts': "export * from '../../trash/node/a.ts';",
    'daemon/volumes/entries/node/for-doctor.ts': "export * from '../../trash/node/a.ts';",
    'ctl/doctor/good.ts': "import '../../daemon/volumes/entries/node/for-doctor.ts';",
    'daemon/kubelet/good.ts': "import '../volumes/entries/node/index.ts'; import '../volumes/trash/rules/a.ts';",
    'daemon/kubelet/type.ts': "import type { A } from '../volumes/trash/node/a.ts';",
    'daemon/node/lazy.ts': "await import('../volumes/trash/node/a.ts');",
  });
  t.strictSame(
    found
      .replace(/ imports .*through an entry file.*/g, '')
      .split('\n')
      .sort(),
    ['daemon/kubelet/type.ts', 'daemon/node/lazy.ts'],
  );
});

t.test('a cycle of types fails in a folder that has none', async (t) => {
  const found = problems('layers', {
    'daemon/api/registry/a.ts': "import { B } from '../watchcache/b.ts';",
    'daemon/api/watchcache/b.ts': "import type { C } from '../c.ts';",
    'daemon/api/c.ts': "import type { A } from './registry/a.ts';",
    'daemon/api/registry/outside.ts': "import type { C } from '../c.ts';",
  });
  t.match(found, /^daemon\/api\/registry\/a\.ts imports \S+: this is part of a cycle[^\n]*$/, 'once for each cycle');
});

t.test('a cycle in a table of layers is found', async (t) => {
  const table = { top: ['left', 'right'], left: ['left', 'bottom'], right: ['bottom'] };
  t.strictSame(cyclesIn(new Map(Object.entries(table))), []);
  t.strictSame(cyclesIn(new Map(Object.entries({ ...table, bottom: ['top'] }))), ['top → left → bottom → top']);
});

t.test("the console's page imports only its protocol", async (t) => {
  const page = (path: string) => ({ 'console/object/a.tsx': `export { a } from '../../${path}';\n` });
  t.match(problems('biome', page('ctl/console/run.ts')), /noRestrictedImports/);
  t.equal(problems('biome', page('ctl/console/protocol.ts')), '');
});

t.test('a cycle fails, unless one of its imports is of types', async (t) => {
  const cycle = (back: string) => ({
    'daemon/lib/a.ts': "import { B } from './b.ts';\nexport class A extends B {}\n",
    'daemon/lib/b.ts': `${back} { A } from './a.ts';\nexport class B {\n  a?: A;\n}\n`,
  });
  t.match(problems('cycles', cycle('import')), /daemon\/lib\/a\.ts.*noImportCycles/);
  t.equal(problems('cycles', cycle('import type')), '');
});

t.test("the kubelet reads a pod's files and builds command lines in one way", async (t) => {
  const found = (line: string) => problems('mechanisms', { 'daemon/kubelet/pods/new.ts': line });
  for (const name of ['readFile', 'mkdir, rm', 'open'])
    t.match(found(`import { ${name} } from 'node:fs/promises';`), /new\.ts:1: use daemon\/kubelet\/pod-files/);
  t.match(found("await isolatedFiles(root).readFile(path, 'utf8');"), /use openBeneath/);
  for (const args of ['[source, target]', 'args']) t.match(found(`runProgram('mount', ${args});`), /use argv/);
  t.equal(found("import { mkdir } from 'node:fs/promises';\nrunProgram('sync', argv`-f /`);"), '');
});

t.test('the global fetch and setInterval are refused, but not their names', async (t) => {
  const found = (text: string): string => problems('biome', { 'daemon/lib/new.ts': `${text}\n` });
  for (const call of ['fetch(x);', 'setInterval(x, 5);']) t.match(found(call), /noRestrictedGlobals/, call);
  t.equal(found('// setInterval(x)\nexport const a = (fetch: () => void) => fetch();'), '');
});

t.test('an import is found in any form, but not in a comment or as a type', async (t) => {
  const found = (text: string): string => problems('mechanisms', { 'ctl/new.ts': `// ${'é'.repeat(50)}\n${text}\n` });
  for (const text of [
    "import { request as send } from 'node:https';",
    "import http from 'node:http';",
    "export { renameSync } from 'node:fs';",
    "await import('node:child_process');",
  ])
    t.match(found(text), /^ctl\/new\.ts:2: use /, text);
  t.equal(found("// import { get } from 'node:http';\nimport { type ChildProcess } from 'node:child_process';"), '');
});

t.test('each file that deletes is listed', async (t) => {
  const found = (entries: string, text: string): string =>
    problems('deletions', {
      'docs/internals/deletions.md': `| a volume | \`--clean\` | ${entries} |\n`,
      'daemon/a.ts': text,
      'daemon/a.test.ts': text,
    });
  for (const text of [
    "import { rmSync as drop } from 'node:fs';",
    "import * as files from 'node:fs/promises';",
    "import { removeDirectory } from './b.ts';",
    "import { writeSecretFile } from './b.ts';",
    "runProgram('rm', args);",
    "runRestic(repository, ['forget', id]);",
    'await api?.delete(\n  pods,\n  key,\n);',
    'store.deleteRange({ key });',
  ]) {
    t.match(found('', text), /^daemon\/a\.ts:1: list this deletion/, text);
    t.equal(found('`daemon/a.ts`', text), '');
  }
  t.match(found('`daemon/gone.ts`', ''), /gone\.ts does not exist/);
  t.equal(found('', 'map.delete(key); // files.rm(a)'), '');
});

t.test('an assertion must be able to fail', async (t) => {
  const found = (call: string): string => problems('assertions', { 'daemon/a.test.ts': `\nt.${call};` });
  for (const call of [
    'match(a, {})',
    'has(f(a, b), { c: [{ d: {} }] })',
    "match(a.split(/[(']/), {\n  // it's empty\n  b: {},\n})",
    'hasStrict(a / 2, [b / 2, {}])',
    'rejects(a, {})',
    'match(a, want); const rows = [{ want: { b: {} } }]',
  ])
    t.match(found(call), /^daemon\/a\.test\.ts:2: {} matches any content/, call);
  for (const call of [
    'rejects(f(a, /b/))',
    'throws(\n  () => {\n    f(`,`);\n  },\n)',
    "rejects(a, 'a title')",
    "rejects(a, text); const text = 'a title'",
    'throws(a, Error)',
    'throws(a, /.*/)',
    "throws(a, { message: '' })",
  ])
    t.match(found(call), /^daemon\/a\.test\.ts:2: any error passes/, call);
  for (const call of [
    'same(a, {}) // t.match(a, {})',
    'match([[], {}], { a: [] })',
    "match(a, { b: ':[]', c: /:{}/, d: f(1, {}), e: '' })",
    "rejects(a, /b/, 'a title')",
    'throws(a, RangeError)',
  ])
    t.equal(found(call), '', call);
  for (const call of ['ok(a); fc.assert(b)', 'doesNotThrow(() => fc.assert(b))'])
    t.match(found(call), /await fc.assert/);
  t.equal(found('ok(a); await fc.assert(b); await t.resolves(fc.assert(b))'), '');
});

t.test('new C++ is formatted and tidy; old C++ is left alone', async (t) => {
  const bad = 'int  Read() {\n  int* p = 0;\n  return *p;\n}\n';
  const found = problems('cpp', { 'native/store/new.cc': bad });
  t.match(found, /new\.cc:1:.*clang-format-violations/);
  t.match(found, /new\.cc:3:.*NullDereference/);
  const files = {
    'native/store/wire.h': `#pragma once\ninline int*  Nothing() { return 0; }\n`,
    'native/store/lessor.cc': bad,
    'native/store/new.h': '#pragma once\n\n#include "store/wire.h"\n\nint* Find();\n',
    'native/store/new.cc': '#include "store/new.h"\n\nint* Find() { return Nothing(); }\n',
  };
  t.equal(problems('cpp', files), '');
  const changed = { ...files, 'native/store/wire.h': '#pragma once\n' };
  t.match(problems('cpp', changed), /undeclared identifier 'Nothing'/, 'a pass does not count for other headers');
});

t.test('shell scripts are found by their shebang or their extension', async (t) => {
  const found = problems('shell', { 'deploy/a': '#!/usr/bin/env bash\nls $1\n', 'b.sh': 'ls $1\n' });
  t.match(found, /In deploy\/a line 2/);
  t.match(found, /In b\.sh line 1/);
});

t.test("a workflow's keys and scripts are checked", async (t) => {
  const job = "{ runs-on: ubuntu-24.04, timeout: 5, steps: [{ run: 'ls $1' }] }";
  const found = problems('workflows', { '.github/workflows/a.yml': `on: push\njobs:\n  a: ${job}\n` });
  t.match(found, /a\.yml:3:.*unexpected key "timeout"/);
  t.match(found, /SC2086/);
});

t.test('new scripts are TypeScript', async (t) => {
  const files = { 'scripts/build.mjs': '', 'scripts/new.mjs': '', 'scripts/new.ts': '' };
  t.equal(problems('scripts', files), 'scripts/new.mjs: write new scripts in TypeScript');
});
