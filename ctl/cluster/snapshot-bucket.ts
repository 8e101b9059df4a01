import { tmpdir } from 'node:os';
import { type Command, Option } from 'commander';
import { loadConfig } from '../../daemon/config/config.ts';
import { kebab } from '../../daemon/config/options.ts';
import { s3OptionRows, usesS3 } from '../../daemon/config/s3-options.ts';
import { Bucket } from '../../daemon/snapshots/s3/bucket.ts';
import { withUnnamedSnapshot } from '../../daemon/snapshots/s3/unnamed-file.ts';
import { UsageError } from '../command-line/usage-error.ts';

export interface BucketFlags {
  readonly s3?: boolean;
}

const rows = s3OptionRows.filter(({ name }) => name !== 'etcdS3Retention');

/** `--s3`, and balsad's options that name a bucket; any of those implies it. */
export function addBucketOptions(command: Command, help: string): Command {
  command.option('--s3', help);
  for (const { name, kind, help } of rows)
    command.addOption(new Option(`--${kebab(name)} <${kind}>`, help).implies({ s3: true }));
  return command;
}

/** The bucket that the flags or balsad's environment variables name, if they do. */
export function namedBucket(flags: BucketFlags): Bucket | undefined {
  const config = loadConfig({ ...flags }, process.env);
  return usesS3(config) ? new Bucket(config) : undefined;
}

/** Gives `use` the path of a snapshot: the file `name`, or with `--s3` a download. `name` may be as `snapshot list` shows it. */
export function withSnapshot<T>(name: string, flags: BucketFlags, use: (path: string) => Promise<T>): Promise<T> {
  if (flags.s3 !== true && !name.startsWith('s3://')) return use(name);
  const bucket = namedBucket(flags);
  if (bucket === undefined)
    throw new UsageError('name the bucket with --etcd-s3-endpoint, --etcd-s3-bucket and --etcd-s3-credentials-file');
  const folder = bucket.urlOf('');
  const object = name.startsWith(folder) ? name.slice(folder.length) : name;
  if (object.includes('/') || /^\.*$/.test(object))
    throw new UsageError(`${name} is not in ${folder}: check --etcd-s3-bucket and --etcd-s3-folder`);
  return withUnnamedSnapshot({ directory: tmpdir(), shownAs: bucket.urlOf(object) }, bucket.download(object), use);
}
