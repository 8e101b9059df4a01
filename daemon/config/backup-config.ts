// The file of --backup-config. It holds credentials, so no error quotes it, except for its schedule.
import { isAbsolute } from 'node:path';
import { isMap, isNode, isScalar, LineCounter, parseAllDocuments } from 'yaml';
import { parseBackupSchedule } from '../apimachinery/cron/parse-schedule.ts';
import { intervalSchedule, type Schedule } from '../apimachinery/cron/schedule.ts';
import { parseNanos } from '../apimachinery/duration.ts';
import { InputError, normalizeText, readTextFile } from '../apimachinery/text-file.ts';
import { errorMessage } from '../lib/errors.ts';
import { digestOf } from './cluster-settings.ts';
import type { Config } from './options.ts';

/** A restic repository with all that opens it, as plain JSON. */
export interface Repository {
  /** The repository, as `restic --repo` takes it. It may hold a password: show `displayLocation` instead. */
  readonly location: string;
  readonly password: string;
  /** Variables for restic, such as the keys of S3. */
  readonly env: Readonly<Record<string, string>>;
  readonly caCert?: string;
  readonly sshKey?: string;
  readonly knownHosts?: string;
}

export const keepRules = ['last', 'hourly', 'daily', 'weekly', 'monthly', 'yearly'] as const;

/** As `restic forget --keep-<rule>`. */
export type Keep = Readonly<Partial<Record<(typeof keepRules)[number], number>>>;

export interface BackupConfig {
  readonly repository: Repository;
  readonly schedule: Schedule;
  /** `all`: nothing is pruned. */
  readonly keep: Keep | 'all';
  /** The cluster restores from the repository, and neither backs up nor prunes. */
  readonly readOnly: boolean;
  /** Agents may get the credentials of a storage that the backup gateway cannot reach. */
  readonly trustAgents: boolean;
}

const defaultSchedule = '0 2 * * *';
const defaultKeep: Keep = { last: 3, daily: 7, weekly: 4, monthly: 6 };
const keys = [
  'repository',
  'password',
  'schedule',
  'keep',
  'readOnly',
  'trustAgents',
  'env',
  'caCert',
  'sshKey',
  'knownHosts',
];
const backends = ['s3', 'sftp', 'rest', 'b2', 'azure', 'gs', 'swift', 'rclone'];
/** These variables are reserved, because they would override `repository` or `password`. */
const reservedVariable = /^RESTIC_(REPOSITORY|PASSWORD)(_|$)/;

/** The location without the password that a URL may hold. */
export const displayLocation = ({ location }: Pick<Repository, 'location'>): string =>
  location.replace(/(\/\/[^/:]*):.*@/s, '$1:***@');

/** Tells locations apart, whatever their credentials. */
export const locationDigestOf = (repository: Pick<Repository, 'location'>): string =>
  digestOf(displayLocation(repository).replace(/^local:|\/+$/g, ''));

/** A value of the file, with the means to refuse it. */
class Field {
  readonly #node: unknown;
  readonly #name: string;
  readonly #at: unknown;
  readonly #refuse: (node: unknown, cause: string) => never;

  constructor(node: unknown, name: string, at: unknown, refuse: (node: unknown, cause: string) => never) {
    this.#node = node;
    this.#name = name;
    this.#at = at;
    this.#refuse = refuse;
  }

  get isMap(): boolean {
    return isMap(this.#node);
  }

  refuse(cause: string): never {
    return this.#refuse(this.#at, `${this.#name} ${cause}`);
  }

  /** The text as it is written, also where YAML would see a number. */
  text(): string {
    const node = this.#node;
    if (
      !isScalar(node) ||
      node.anchor !== undefined ||
      (node.tag ?? 'tag:yaml.org,2002:str') !== 'tag:yaml.org,2002:str'
    )
      return this.refuse('must be text: put it in single quotes');
    const text = String(node.value);
    // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what is looked for
    return /[\0-\x08\x0b-\x1f]/.test(text) ? this.refuse('holds a control character') : text;
  }

  /** A key without a value is left out, as in a manifest. */
  entries(isKnown: (key: string) => boolean, expected: string): Map<string, Field> {
    if (!isMap(this.#node)) return this.refuse('must be a map of keys and values');
    const fields = new Map<string, Field>();
    for (const { key, value } of this.#node.items) {
      const name = isScalar(key) ? String(key.value) : '';
      if (!isKnown(name)) this.#refuse(key, `unknown key: expected ${expected}`);
      const isEmpty =
        value === null ||
        (isScalar(value) && value.type === 'PLAIN' && value.source === '' && !value.tag && !value.anchor);
      if (!isEmpty) fields.set(name, new Field(value, name, key, this.#refuse));
    }
    return fields;
  }
}

function readRoot(text: string, file: string): Field {
  const lineCounter = new LineCounter();
  const fail = (offset: number | undefined, cause: string): never => {
    throw new InputError(file, offset === undefined ? undefined : lineCounter.linePos(offset).line, cause);
  };
  const refuse = (node: unknown, cause: string): never => fail(isNode(node) ? node.range?.[0] : undefined, cause);
  const documents = parseAllDocuments(normalizeText(text), { schema: 'failsafe', lineCounter, logLevel: 'silent' });
  // The parser's messages quote the text.
  for (const { code, pos } of documents.flatMap(({ errors }) => errors))
    fail(
      pos[0],
      code === 'DUPLICATE_KEY'
        ? 'this key is set twice'
        : 'invalid YAML: check the indentation, and put values in single quotes',
    );
  const [root, second] = documents
    .map(({ contents }) => contents)
    .filter((node) => node !== null && !(isScalar(node) && node.source === ''));
  if (second !== undefined) refuse(second, 'a second document, where only one is read');
  if (root === undefined) fail(undefined, 'the file is empty: it needs repository and password');
  return new Field(root, 'the file', root, refuse);
}

function readLocation(field: Field): string {
  const location = field.text();
  const [, backend = '', rest = location] = /^([a-z0-9]+):(.+)$/s.exec(location) ?? [];
  const isValid = ['', 'local'].includes(backend) ? isAbsolute(rest) : backends.includes(backend);
  return isValid && !/^\s|\s$|\n/.test(location)
    ? location
    : field.refuse(`must be an absolute path, or begin with one of ${backends.map((name) => `${name}:`).join(' ')}`);
}

function readPassword(field: Field): string {
  const password = field.text();
  // restic trims the password that it reads from a file, and not the one in its environment.
  return /^\S(.*\S)?$/.test(password) ? password : field.refuse('must be one line, without a space at either end');
}

function readEnv(field: Field | undefined): Repository['env'] {
  const variables = field?.entries((key) => /^[A-Za-z_]\w*$/.test(key), 'the name of a variable') ?? [];
  return Object.fromEntries(
    [...variables].map(([name, value]) => [
      name,
      reservedVariable.test(name) ? value.refuse('cannot be set: use the keys repository and password') : value.text(),
    ]),
  );
}

/** The keys that hold the content of a file: the backends that use each, and a pattern that tells it from a path. */
const inlineFiles = {
  caCert: {
    usedBy: /^(s3|rest|b2|azure|gs|swift):/,
    pattern: /-----BEGIN CERTIFICATE-----\n/,
    content: 'a PEM certificate',
  },
  sshKey: { usedBy: /^sftp:/, pattern: /-----BEGIN [A-Z ]*PRIVATE KEY-----\n/, content: 'a private key' },
  knownHosts: { usedBy: /^sftp:/, pattern: /\S\s+\S+\s+AAAA/, content: 'the output of ssh-keyscan' },
} as const;

function readInlineFiles(fields: ReadonlyMap<string, Field>, location: string): Partial<Repository> {
  const files = Object.entries(inlineFiles).flatMap(([key, { usedBy, pattern, content }]) => {
    const field = fields.get(key);
    if (field === undefined) return [];
    if (!usedBy.test(location)) field.refuse('has no effect on this kind of repository: remove it');
    if (!pattern.test(field.text()))
      field.refuse(`must hold ${content} itself: write "${key}: |", and indent it below`);
    return [[key, `${field.text().trim()}\n`]];
  });
  return Object.fromEntries(files);
}

function readSchedule(field: Field | undefined): Schedule {
  if (field === undefined) return parseBackupSchedule(defaultSchedule);
  const text = field.text().trim();
  const nanos = parseNanos(text.replace(/^@every +/, ''), { allowsDays: true });
  if (nanos !== undefined)
    return nanos >= 1e9 && nanos < 2n ** 63n
      ? intervalSchedule(Number(nanos / 1_000_000n))
      : field.refuse('must be from 1s to 100000d');
  let schedule: Schedule;
  try {
    schedule = parseBackupSchedule(text);
  } catch (error) {
    // A line that is indented by mistake continues this value, and may be a secret.
    const cause = text.split(/\s+/).length === 5 ? `: ${errorMessage(error)}` : '';
    return field.refuse(`must be an interval such as 6h, or cron's five fields such as '0 2 * * *'${cause}`);
  }
  return schedule.next(0, 0) === undefined ? field.refuse('names a day that never comes') : schedule;
}

function readKeep(field: Field | undefined): BackupConfig['keep'] {
  if (field === undefined) return defaultKeep;
  const count = (of: Field, expected: string): number =>
    /^\d{1,6}$/.test(of.text()) ? Number(of.text()) : of.refuse(`must be ${expected}`);
  if (!field.isMap && field.text() === 'all') return 'all';
  const rules = keepRules.join(', ');
  const counts: [string, number][] = field.isMap
    ? [...field.entries((key) => keepRules.some((rule) => rule === key), rules)].map(([rule, value]) => [
        rule,
        count(value, 'a whole number'),
      ])
    : [['last', count(field, `a number, all, or a map of ${rules}`)]];
  return counts.some(([, number]) => number > 0)
    ? Object.fromEntries(counts)
    : field.refuse('would keep no backup: to keep every one, write "keep: all"');
}

function readSwitch(field: Field | undefined): boolean {
  if (field === undefined) return false;
  const word = field.text().toLowerCase();
  return ['true', 'false'].includes(word) ? word === 'true' : field.refuse('must be true or false');
}

export const isReadOnlyMessage =
  'the backup repository is read-only for this cluster, as after a trial restore: to back up, run balsactl config set backup-config=<file>';

/** Throws InputError. */
export function parseBackupConfig(text: string, file = '--backup-config'): BackupConfig {
  const root = readRoot(text, file);
  const fields = root.entries((key) => keys.includes(key), keys.join(', '));
  const required = (key: string): Field => fields.get(key) ?? root.refuse(`has no ${key}`);
  const location = readLocation(required('repository'));
  return {
    repository: {
      location,
      password: readPassword(required('password')),
      env: readEnv(fields.get('env')),
      ...readInlineFiles(fields, location),
    },
    schedule: readSchedule(fields.get('schedule')),
    keep: readKeep(fields.get('keep')),
    readOnly: readSwitch(fields.get('readOnly')),
    trustAgents: readSwitch(fields.get('trustAgents')),
  };
}

/** The cluster's setting, on a server whose row `applied-settings` has started. Undefined if it is not set. */
export function backupConfigOf({ backupConfig }: Pick<Config, 'backupConfig'>): BackupConfig | undefined {
  return backupConfig === '' ? undefined : parseBackupConfig(readTextFile(backupConfig), backupConfig);
}
