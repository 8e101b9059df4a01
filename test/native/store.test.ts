import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { machine } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import t, { type Test } from 'tap';
import { temporaryDirectory } from '../../daemon/lib/testing/temporary-directory.ts';
import { projectRoot as root } from '../../scripts/lib/project-files.ts';
import { halfInCi } from '../harness/short-form.ts';
import { seed, seededTest } from './seed.ts';

/** The store's C++ tests under each sanitizer, its fuzzers for a bounded while, and the addon's own tests in an ASan build. */

const run = promisify(execFile);
// Beside other tests, on two cores, sanitizer builds take their time.
t.setTimeout(3_600_000);

async function build(variant: string, ...more: string[]): Promise<string> {
  await run('make', ['-s', '-j2', '-f', 'native/store/tests.mk', `VARIANT=${variant}`, ...more], {
    cwd: root,
    maxBuffer: 1 << 26,
  });
  return join(root, 'native/build/tests', variant);
}

/** Runs to its end and passes on what it printed when it fails, the seed above all. */
async function passes(program: string, args: string[], env: Record<string, string>, test: Test): Promise<void> {
  try {
    const { stdout } = await run(program, args, { cwd: root, env: { ...process.env, ...env }, maxBuffer: 1 << 26 });
    test.comment(stdout.split('\n').slice(0, 1).join(''));
    test.pass(program);
  } catch (error) {
    const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
    test.fail(program, { output: `${stdout}${stderr}`.slice(-8000) });
  }
}

t.test('native store tests under address and undefined-behaviour sanitizers', async (test) => {
  await passes(join(await build('asan'), 'store_test'), [], { BALSA_TEST_EFFORT: `${halfInCi(100)}` }, test);
});

t.test('native store tests under the thread sanitizer', async (test) => {
  const suppressions = join(root, 'native/store/tsan.supp');
  const env = { TSAN_OPTIONS: `suppressions=${suppressions} halt_on_error=1`, BALSA_TEST_EFFORT: `${halfInCi(20)}` };
  await passes(join(await build('tsan'), 'store_test'), [], env, test);
});

t.test('fuzzers of every decoder, each for a bounded number of inputs', async (test) => {
  const directory = await build('asan');
  const findings = temporaryDirectory(test);
  const fuzzers = readdirSync(directory).filter((name) => name.endsWith('_fuzz'));
  test.ok(fuzzers.length >= 4);
  for (const fuzzer of fuzzers) {
    await passes(
      join(directory, fuzzer),
      [`-seed=${seed}`, `-runs=${halfInCi(200_000)}`, '-max_len=4096', `-artifact_prefix=${findings}/`],
      {},
      test,
    );
  }
});

t.test('the addon in Node under the address sanitizer', async (test) => {
  const headers = join(process.execPath, '../../include/node');
  const directory = await build('asan', `NODE_HEADERS=${headers}`, 'native/build/tests/asan/store.node');
  const { stdout } = await run('clang++', [`-print-file-name=libclang_rt.asan-${machine()}.so`]);
  const env = {
    LD_PRELOAD: stdout.trim(),
    // Node itself is not built for leak checking.
    ASAN_OPTIONS: 'detect_leaks=0',
    TAP_TIMEOUT: '1200',
    BALSA_NATIVE_DIR: directory,
  };
  await passes(process.execPath, seededTest('daemon/store/embedded/native.test.ts'), env, test);
});
