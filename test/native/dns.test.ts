import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { encode } from 'dns-packet';
import t from 'tap';
import { projectRoot as root } from '../../scripts/lib/project-files.ts';
import { halfInCi, sampleInCi } from '../harness/short-form.ts';
import { seed, seededTest } from './seed.ts';

/** The DNS responder under the address and undefined-behaviour sanitizers, and its fuzzer. */

const built = join(root, 'native/build/tests/dns');
const run = promisify(execFile);
// Beside other tests, on two cores, sanitizer builds take their time.
t.setTimeout(3_600_000);
await run('make', ['-s', '-f', 'native/dns/tests.mk'], { cwd: root });

t.test('the cache', async (t) => {
  t.equal((await run(join(built, 'cache_test'))).stdout, 'ok\n');
});

t.test('queries, responses, zone files and rules, fuzzed', async (t) => {
  const cwd = t.testdir();
  const questions = [{ name: 'x.y.svc.a', type: 'A' }];
  const answers = [
    { name: 'x.y.svc.a', type: 'CNAME', ttl: 5, data: 'b.a' },
    { name: 'b.a', type: 'SOA', ttl: 5, data: { mname: 'a', rname: 'a', minimum: 5 } },
  ];
  mkdirSync(join(cwd, 'corpus'));
  writeFileSync(join(cwd, 'corpus/query'), encode({ questions, additionals: [{ type: 'OPT', name: '.' }] }));
  writeFileSync(join(cwd, 'corpus/response'), encode({ type: 'response', questions, answers }));
  const rules = ['zone .a', 'suffix .a .b', 'exact .x.a .c', 'below .a .c', 'host .x.b 5 192.0.2.1', 'ptr .x.b 5 .c'];
  rules.push('template .c 1 child .c 0 5 9 .d', 'template . 255 within .b 0 1 5 192.0.2.1 28 5 ::1');
  writeFileSync(join(cwd, 'corpus/rules'), [...rules, 'forward .b ::1#53', 'system .c', 'closed .'].join('\n'));
  const runs = halfInCi(200_000);
  const { stderr } = await run(
    join(built, 'message_fuzz'),
    [`-seed=${seed}`, `-runs=${runs}`, '-max_len=1024', 'corpus'],
    { cwd },
  );
  t.match(stderr, RegExp(`^Done ${runs} runs`, 'm'));
});

t.test('the tests of the responder, with this build of it', async (t) => {
  const env = { ...process.env, BALSA_TEST_DNS_PROGRAM: join(built, 'balsa-dns'), TAP_TIMEOUT: '1200' };
  for (const name of sampleInCi(['records', 'responder', 'custom-config'], 3)) {
    const file = join(root, 'daemon/dns', `${name}.test.ts`);
    const { stdout } = await run(process.execPath, seededTest(file), { cwd: root, env });
    t.notMatch(stdout, /^ *not ok/m, name);
  }
});
