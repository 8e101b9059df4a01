import { existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t from 'tap';
import { backUpDirectory } from './back-up.ts';
import { trimCache } from './cache.ts';
import { runRestic } from './run-restic.ts';
import { installRestic } from './testing/fake-restic.ts';

// test/stacks/restic.test.ts has the real program.
const repository = {
  location: 'rest:https://u:url/secret@host/',
  password: 'hunter2',
  env: { AWS_SECRET_ACCESS_KEY: 'cloud-key' },
};

t.test('an old restic is refused', async (t) => {
  installRestic(t, '', '0.9.6');
  await t.rejects(runRestic(repository, ['list']), { reason: 'NotInstalled', message: /0.9.6: install restic 0.14/ });
});

t.test('secrets are in the environment only, which has the proxy and none of the options of balsad', async (t) => {
  Object.assign(process.env, {
    BALSA_TOKEN: 'join',
    AWS_PROFILE: 'other',
    https_proxy: 'http://proxy:1',
    HTTPS_PROXY: '',
  });
  installRestic(t, '[ $command = env ] && exec env; cat $3; echo "$@"');
  const env = await runRestic(repository, ['env']);
  t.match(env, /^RESTIC_PASSWORD=hunter2$/m);
  t.match(env, /^HTTPS_PROXY=http:..proxy:1$/m);
  t.notMatch(env, /BALSA_|AWS_PROFILE/);
  t.match(
    await runRestic({ ...repository, caCert: 'PEM\n' }, ['list']),
    /^PEM\n--no-cache --cacert .proc.\d+.fd.\d+ list\n$/,
  );
});

t.test('an error has a reason and no secret', async (t) => {
  installRestic(
    t,
    'echo "Fatal: $RESTIC_REPOSITORY $RESTIC_PASSWORD $AWS_SECRET_ACCESS_KEY port secret" >&2; exit $command',
  );
  const message = 'restic 1: rest:https://u:***@host/ *** *** port ***';
  await t.rejects(runRestic(repository, ['1']), { reason: 'Failed', message });
  await t.rejects(runRestic(repository, ['10']), {
    reason: 'NoRepository',
    message: /at rest:https:..u:\*\*\*@host.$/,
  });
  await t.rejects(runRestic({ ...repository, location: '/mnt' }, ['10']), /mount the same directory on every server/);
  await t.rejects(runRestic(repository, ['12']), { reason: 'WrongPassword' });
});

t.test('the warnings of a run that succeeds are passed on, without secrets', async (t) => {
  installRestic(t, 'echo "cannot set xattr with $RESTIC_PASSWORD" >&2');
  const warnings: string[] = [];
  await runRestic(repository, ['restore'], { onWarning: (text) => warnings.push(text) });
  t.same(warnings, ['restic restore warns: cannot set xattr with ***']);
});

t.test('a stale lock is removed, unless locks are to be kept', async (t) => {
  const { calls } = installRestic(t, '[ $command != unlock ] || : > free; [ -e free ] || exit 11');
  await t.rejects(runRestic(repository, ['backup'], { keepsLocks: true }), { reason: 'Locked' });
  await runRestic(repository, ['backup']);
  t.strictSame(calls(), ['backup', 'backup', 'backup', 'unlock', 'backup']);
});

t.test('a repository that does not answer ends the run', async (t) => {
  const { directory } = installRestic(t, '[ $command = cat ] || echo $$ > pid; exec sleep 1000');
  const probeTimes = { firstAfterMs: 0, timeoutMs: 50, busyTimeoutMs: 50, intervalMs: 1 };
  let hasBegun = 0;
  const progress = () => (hasBegun += Number(!existsSync(join(directory, 'pid'))));
  await t.rejects(runRestic(repository, ['backup'], { probeTimes, progress }), { reason: 'Unreachable' });
  t.notOk(existsSync(`/proc/${readFileSync(join(directory, 'pid'), 'utf8').trim()}/exe`));
});

t.test('a missing bucket ends a run without a probe, but not the run that makes it', async (t) => {
  const retry = 'Stat(<config/>) returned error, retrying after 1.2s: Stat: The specified bucket does not exist';
  const { calls } = installRestic(t, `echo '${retry}' >&2; [ $command = init ] || exec sleep 1000`);
  await t.rejects(runRestic(repository, ['list']), { reason: 'NoRepository', message: /bucket of .* does not exist/ });
  await runRestic(repository, ['init']);
  t.strictSame(calls(), ['list', 'init']);
});

const errorLines = {
  '0.19.1': (text: string) => JSON.stringify({ message_type: 'error', during: 'archival', error: { message: text } }),
  '0.16.4': (text: string) => `error: ${text}`,
};
for (const [version, lineOf] of Object.entries(errorLines))
  t.test(`restic ${version}: exit status 3 passes only if files have vanished`, async (t) => {
    const backUp = (...errors: string[]) => {
      const script = `case $command in
        backup) ${errors.map((text) => `echo '${lineOf(text)}' >&2;`).join('')}
          echo '{"snapshot_id":"0123456789"}'; echo 'snapshot 01234567 saved'; exit 3;;
        snapshots) echo '[{"id":"0123456789","tags":["balsa=volume"]}]';; esac`;
      const { calls } = installRestic(t, script, version);
      const request = { path: '/data', facts: { operation: '1' }, flags: [], onProgress() {} };
      return backUpDirectory(repository, request, {}).catch(({ reason }) => `${reason}, ${calls().at(-1)}`);
    };
    const vanished = 'lstat /data/a: no such file or directory';
    t.equal(await backUp(vanished), '01234567');
    t.equal(await backUp(vanished, 'read /data/b: input/output error'), 'Incomplete, forget');
    t.equal(await backUp(), 'Incomplete, forget');
  });

t.test('the cache is emptied when it is too large', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-restic-'));
  writeFileSync(join(directory, 'pack'), 'four');
  await trimCache(directory, 4);
  t.ok(existsSync(directory));
  await trimCache(directory, 3);
  t.notOk(existsSync(directory));
});

t.test('a line without an end is not collected', async (t) => {
  installRestic(t, 'head -c 100000000 /dev/zero >&$command');
  for (const descriptor of ['1', '2'])
    await t.rejects(runRestic(repository, [descriptor]), { message: /too long a line/ });
});
