// k3s's etcd-snapshot-* and etcd-s3-* flags.
import { parseSchedule } from '../../apimachinery/cron/parse-schedule.ts';
import { parseDuration } from '../../apimachinery/duration.ts';
import { errorMessage } from '../../lib/errors.ts';
import { s3OptionRows } from '../s3-options.ts';
import { k3sFlags } from './flags.ts';
import type { K3sValue } from './k3s-config.ts';
import type { Translation } from './translation.ts';

const [minute, hour, day] = [60, 3600, 86_400];
const named: ReadonlyMap<string, number> = new Map([
  ['@hourly', hour],
  ['@daily', day],
  ['@midnight', day],
  ['@weekly', 7 * day],
  ['@monthly', 30 * day],
]);

/** Returns how many of its `size` values a field of a cron expression matches, or NaN. A name counts as one. */
function matchesOf(field: string, size: number): number {
  const counts = field.split(',').map((part) => {
    const [, all, first, last, step] = /^(?:([*?])|(\d+)(?:-(\d+))?)(?:\/([1-9]\d*))?$/.exec(part) ?? [];
    if (all === undefined && first === undefined) return /^[a-z]{3}$/i.test(part) ? 1 : Number.NaN;
    const end = last ?? (all || step ? size - 1 : first);
    return Math.ceil((Number(end) - Number(first ?? 0) + 1) / Number(step ?? 1));
  });
  return counts.reduce((sum, count) => sum + count);
}

/** Returns the mean time between the runs of a cron expression. The schedule stores it as its interval. */
function intervalSecondsOf(cron: string): number | undefined {
  const text = cron.trim().replace(/^(CRON_)?TZ=\S+\s+/, '');
  const fields = text.split(/\s+/);
  let seconds = named.get(text) ?? (fields[0] === '@every' ? (parseDuration(fields[1] ?? '') ?? 0) / 1000 : 0);
  if (fields.length === 5) {
    const sizes = [60, 24, 31, 12, 7];
    seconds = fields.reduce((mean, field, index) => (mean * sizes[index]!) / matchesOf(field, sizes[index]!), minute);
  }
  return seconds >= 1 && seconds < 1e9 ? Math.round(seconds) : undefined;
}

function timesOf(translation: Translation, { text, source }: K3sValue): { everySeconds?: number; cron?: string } {
  const everySeconds = intervalSecondsOf(text);
  try {
    parseSchedule(text.trim());
    return { everySeconds: everySeconds ?? day, cron: text.includes('@every') ? '' : text.trim() };
  } catch (error) {
    translation.note(source, `the value is not a schedule such as "0 */6 * * *": ${errorMessage(error)}`);
    return everySeconds === undefined ? {} : { everySeconds, cron: '' };
  }
}

export function translateSchedule(translation: Translation): void {
  const schedule: { everySeconds?: number; keep?: number; directory?: string } = {};
  const cron = translation.value('etcd-snapshot-schedule-cron');
  if (translation.isOn('etcd-disable-snapshots')) schedule.everySeconds = 0;
  else if (cron !== undefined) Object.assign(schedule, timesOf(translation, cron));
  const retention = translation.value('etcd-snapshot-retention');
  if (retention !== undefined && /^\d{1,9}$/.test(retention.text)) schedule.keep = Number(retention.text);
  else if (retention !== undefined) translation.note(retention.source, 'the value is not a whole number');
  const directory = translation.value('etcd-snapshot-dir');
  if (directory !== undefined && translation.mayWrite(directory, "snapshots are in Balsa's data directory"))
    schedule.directory = directory.text;
  if (Object.keys(schedule).length > 0) translation.extras.schedule = schedule;
}

/** Returns why no snapshot goes to S3, if none does. */
function whyNoUpload(translation: Translation, hasKeys: boolean): string | undefined {
  if (!translation.isOn('etcd-s3')) return 'etcd-s3 is not true';
  if (!translation.option('etcdS3Bucket')) return 'etcd-s3-bucket is not set';
  if (translation.option('storeEndpoints')) return 'Balsa takes none of an external etcd';
  if (hasKeys || translation.option('etcdS3CredentialsFile')) return undefined;
  return 'Balsa needs etcd-s3-access-key and etcd-s3-secret-key, or --etcd-s3-credentials-file';
}

export function translateS3(translation: Translation): void {
  const flags = [...k3sFlags.keys()].filter((flag) => flag.startsWith('etcd-s3-'));
  const first = (translation.isOn('etcd-s3') ? ['etcd-s3'] : flags).flatMap((flag) => translation.values(flag))[0];
  const [id, key] = ['etcd-s3-access-key', 'etcd-s3-secret-key'].map((flag) => translation.value(flag)?.text.trim());
  const problem = whyNoUpload(translation, Boolean(id && key));
  if (problem !== undefined) {
    for (const { name } of s3OptionRows) translation.options.delete(name);
    if (first !== undefined) translation.note(first.source, `no snapshot goes to S3: ${problem}`);
    return;
  }
  const { text, source } = translation.value('etcd-s3-endpoint') ?? { ...first!, text: 's3.amazonaws.com' };
  const isPlain = translation.isOn('etcd-s3-insecure') && !text.includes('://');
  translation.set('etcdS3Endpoint', { text: isPlain ? `http://${text}` : text, source });
  if (!translation.option('etcdS3CredentialsFile'))
    translation.extras.secrets.etcdS3CredentialsFile = `aws_access_key_id = "${id}"\naws_secret_access_key = "${key}"\n`;
}
