import { join } from 'node:path';
import t from 'tap';
import { parseBackupConfig } from '../../daemon/config/backup-config.ts';
import { givenRepository, withRepository } from './given-repository.ts';

const stored = 'repository: s3:old/bucket\npassword: old\nkeep: 9\nenv:\n  AWS_ACCESS_KEY_ID: old\n';

async function restoredWith(env: object) {
  const record = { settings: { backupConfig: { value: '/backup.yaml', text: stored } }, unsettled: [] };
  const { text } = withRepository(record, await givenRepository({}, env), 'test').settings.backupConfig;
  const { repository, keep } = parseBackupConfig(text);
  return { ...repository, keep };
}

t.test('the restored cluster has the given credentials, and its own rules', async (t) => {
  const file = join(t.testdir({ password: '0123 #: "x"\n' }), 'password');
  const keys = { AWS_ACCESS_KEY_ID: '007', UNRELATED: 'x' };
  t.strictSame(await restoredWith({ RESTIC_REPOSITORY: 's3:old/bucket', RESTIC_PASSWORD_FILE: file, ...keys }), {
    location: 's3:old/bucket',
    password: '0123 #: "x"',
    env: { AWS_ACCESS_KEY_ID: '007' },
    keep: { last: 9 },
  });
  t.strictSame(await restoredWith({ RESTIC_REPOSITORY: '/mnt/copy', RESTIC_PASSWORD_COMMAND: 'echo true', ...keys }), {
    location: '/mnt/copy',
    password: 'true',
    env: {},
    keep: { last: 9 },
  });
  await t.rejects(restoredWith({ RESTIC_REPOSITORY: '/mnt/copy' }), /RESTIC_PASSWORD/);
  await t.rejects(restoredWith({}), /name a snapshot file, or a repository/);
});

t.test('the cluster of a trial only reads the repository', async (t) => {
  const given = await givenRepository({}, { RESTIC_REPOSITORY: '/mnt/copy', RESTIC_PASSWORD: 'p' });
  const isReadOnly = (isTrial: boolean) =>
    parseBackupConfig(
      withRepository({ settings: {}, unsettled: [] }, given, 'test', isTrial).settings.backupConfig.text,
    ).readOnly;
  t.same([isReadOnly(true), isReadOnly(false)], [true, false]);
});
