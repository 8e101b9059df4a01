import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { backupConfigOf, displayLocation, parseBackupConfig } from './backup-config.ts';

const base = 'repository: /mnt/backups\npassword: hunter2\n';
const parse = (text) => parseBackupConfig(text, 'b.yaml');
const hour = 3_600_000;

t.test('the repository and its password are enough', async (t) => {
  const backupConfig = join(t.testdir(), 'backup.yaml');
  writeFileSync(backupConfig, base);
  const { repository, schedule, keep } = backupConfigOf({ backupConfig });
  t.strictSame(repository, { location: '/mnt/backups', password: 'hunter2', env: {} });
  t.equal(new Date(schedule.next(0, 0)).getHours(), 2);
  t.strictSame(keep, { last: 3, daily: 7, weekly: 4, monthly: 6 });
  t.equal(backupConfigOf({ backupConfig: '' }), undefined);
});

t.test('a value is the text that was written', async (t) => {
  for (const text of ['007', '1e3', '0x1F', '1.10', '12345678901234567890', 'no', 'null', '~', '.inf', 'a#b']) {
    const { password, env } = parse(`repository: /r\npassword: ${text}\nenv:\n  KEY: ${text}\n`).repository;
    t.strictSame([password, env.KEY], [text, text]);
  }
  t.equal(parse('{"repository": "/r", "password": 1.50}').repository.password, '1.50');
});

t.test('schedule and keep', async (t) => {
  for (const [text, next] of [
    ['6h', 6 * hour],
    ['1d', 24 * hour],
    ["'@every 90m'", 1.5 * hour],
    ['CRON_TZ=Europe/Berlin 0 3 * * *', 2 * hour],
  ])
    t.equal(parse(`${base}schedule: ${text}`).schedule.next(0, 0), next, text);
  t.strictSame(parse(`${base}keep: 5`).keep, { last: 5 });
  t.strictSame(parse(`${base}keep: {daily: 7, yearly: 2}`).keep, { daily: 7, yearly: 2 });
  t.equal(parse(`${base}keep: all`).keep, 'all');
});

t.test('an inline file ends with a line break, which ssh needs', async (t) => {
  const text = 'repository: sftp:u@h:/r\npassword: p\nsshKey: |-\n  -----BEGIN OPENSSH PRIVATE KEY-----\n  abc';
  t.equal(parse(text).repository.sshKey, '-----BEGIN OPENSSH PRIVATE KEY-----\nabc\n');
});

t.test('an error names the line, and quotes no secret', async (t) => {
  for (const [text, expected] of [
    ['', /^b.yaml: the file is empty/],
    ['hunter2', /:1: the file must be a map/],
    ['repository: /r\n', /:1: the file has no password/],
    ['repository: /r\npassword: #hunter2\n', /has no password/],
    ['repository: /r\npassword: *hunter2\n', /:2: /],
    ['repository: /r\npassword: &hunter2 x\n', /:2: password must be text/],
    ['repository: /r\npassword: !hunter2 x\n', /:2: password must be text/],
    ['repository: /r\npassword: [hunter2]\n', /:2: password must be text/],
    ['repository: /r\npassword: "\\hunter2"\n', /:2: invalid YAML/],
    ['repository: /r\npassword: |\n  hunter2\n', /:2: password must be one line/],
    ['repository: hunter2\npassword: p', /:1: repository must be an absolute path/],
    ['repository: https://u:hunter2@h\npassword: p', /:1: repository must be/],
    [`${base}hunter2: x`, /:3: unknown key: expected repository, /],
    [`${base}password: hunter2`, /:3: this key is set twice/],
    [`${base}---\n${base}`, /:4: a second document/],
    [`${base}env:\n  - KEY=hunter2`, /:3: env must be a map/],
    [`${base}env:\n  RESTIC_PASSWORD_FILE: hunter2`, /:4: RESTIC_PASSWORD_FILE cannot be set/],
    [`${base}schedule: 6h\n  hunter2`, /:3: schedule must be an interval/],
    [`${base}schedule: 0 25 * * *`, /:3: .*above maximum \(23\)/],
    [`${base}schedule: 0 0 30 2 *`, /:3: .*never comes/],
    [`${base}schedule: 0`, /:3: schedule must be from 1s/],
    [`${base}keep: 0`, /:3: keep would keep no backup/],
    [`${base}keep:\n  days: 3`, /:4: unknown key: expected last, /],
    [`${base}keep:\n  daily: -1`, /:4: daily must be a whole number/],
    [`${base}sshKey: hunter2`, /:3: sshKey has no effect/],
    ['repository: rest:https://h\npassword: p\ncaCert: /etc/ca.pem', /:3: caCert must hold a PEM certificate itself/],
  ]) {
    const { message } = t.throws(() => parse(text), expected, JSON.stringify(text));
    t.notMatch(message, /unter2/);
  }
});

t.test('a location is shown without its password', async (t) => {
  t.equal(displayLocation({ location: 'rest:https://me:a@b/c@host:8000/r' }), 'rest:https://me:***@host:8000/r');
  t.equal(displayLocation({ location: 'sftp:me@host:/r' }), 'sftp:me@host:/r');
});

t.test('readOnly is true or false, in any case', async (t) => {
  const read = (value: string) => parseBackupConfig(`repository: /r\npassword: p\nreadOnly: ${value}`).readOnly;
  t.same(['True', 'false', ''].map(read), [true, false, false]);
  t.throws(() => read('maybe'), /readOnly must be true or false/);
});
