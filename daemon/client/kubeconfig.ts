import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { stringify } from 'yaml';
import { lineOfField } from '../apimachinery/source-lines.ts';
import { InputError, readTextFile } from '../apimachinery/text-file.ts';
import { readSingleMap } from '../apimachinery/yaml-reader.ts';
import { statIfPresent } from '../lib/stat-if-present.ts';

/** A kubeconfig's context: one server and one user. */
export interface KubeconfigContext {
  readonly server: string;
  /** Each server of the cluster at an address of its own: kubectl reaches them with `--cluster`, balsactl by itself. */
  readonly servers?: readonly string[];
  /** The port of Balsa's control API, where that is not the default. */
  readonly controlPort?: number;
  /** The name to expect in the API's certificate, if not the host of `server`. */
  readonly tlsServerName?: string;
  /** PEM. */
  readonly ca: string;
  readonly cert?: string;
  readonly key?: string;
  readonly token?: string;
  readonly namespace?: string;
}

interface KubeconfigFile {
  readonly 'current-context'?: string;
  readonly contexts?: unknown;
  readonly clusters?: unknown;
  readonly users?: unknown;
}

/** kubectl keeps a cluster's extensions when it merges or rewrites kubeconfigs. */
const controlExtension = 'balsa.io/control';

function controlPortOf({ extensions }: { extensions?: unknown }): number | undefined {
  const found = Array.isArray(extensions) ? extensions.find((one) => one?.name === controlExtension) : undefined;
  return Number.isInteger(found?.extension?.port) ? found.extension.port : undefined;
}

const nameOf = (cluster: string, server: string): string => `${cluster}-${new URL(server).hostname}`;

/** The text of a kubeconfig file with one context, as kubectl reads it. */
export function writeKubeconfig(cluster: string, user: string, context: KubeconfigContext): string {
  const base64 = (pem: string): string => Buffer.from(pem).toString('base64');
  const name = `${user}@${cluster}`;
  const { controlPort: port } = context;
  const extensions = port === undefined ? undefined : [{ name: controlExtension, extension: { port } }];
  return stringify(
    {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [
        [cluster, context.server],
        ...(context.servers ?? []).map((server) => [nameOf(cluster, server), server]),
      ].map(([name, server]) => ({
        name,
        cluster: {
          server,
          'tls-server-name': context.tlsServerName,
          'certificate-authority-data': base64(context.ca),
          extensions,
        },
      })),
      users: [
        {
          name: user,
          user:
            context.token !== undefined
              ? { token: context.token }
              : { 'client-certificate-data': base64(context.cert ?? ''), 'client-key-data': base64(context.key ?? '') },
        },
      ],
      contexts: [
        {
          name,
          context: { cluster, user, ...(context.namespace === undefined ? {} : { namespace: context.namespace }) },
        },
      ],
      'current-context': name,
    },
    { lineWidth: 0 },
  );
}

interface ParsedFile {
  readonly path: string;
  readonly content: KubeconfigFile;
  invalid(field: string, rule: string): Error;
}

function parseFile(path: string): ParsedFile {
  const text = readTextFile(path);
  return {
    path,
    content: (readSingleMap(text, path, 'plain') ?? {}) as KubeconfigFile,
    invalid: (field, rule) => new InputError(path, lineOfField(text, field), rule),
  };
}

type Kind = 'context' | 'cluster' | 'user';

/** One context, cluster or user, and where it is written. */
export interface KubeconfigEntry {
  readonly name: string | undefined;
  readonly fields: Record<string, string | undefined>;
  readonly file: ParsedFile;
  /** Such as `users[2]`. */
  readonly at: string;
  readonly kind: Kind;
}

/** If several entries have one name, only the first counts. */
function entriesOf(files: readonly ParsedFile[], kind: Kind): readonly KubeconfigEntry[] {
  const entries = files.flatMap((file) => {
    const items: unknown = file.content[`${kind}s`] ?? [];
    if (!Array.isArray(items)) throw file.invalid(`${kind}s`, `${kind}s must be a list`);
    return items.flatMap((item, index) =>
      item === null ? [] : [{ name: item.name, fields: item[kind] ?? {}, file, at: `${kind}s[${index}]`, kind }],
    );
  });
  return entries.filter((entry) => entries.find(({ name }) => name === entry.name) === entry);
}

/** Returns the entry as its file has it now. */
export const readEntryAgain = ({ file, kind, name }: KubeconfigEntry): KubeconfigEntry | undefined =>
  entriesOf([parseFile(file.path)], kind).find((entry) => entry.name === name);

function pemOf({ fields, file, at, kind }: KubeconfigEntry, field: string): string | undefined {
  const inline = fields[`${field}-data`];
  if (inline) {
    const decoded = Buffer.from(inline, 'base64').toString('utf8');
    if (decoded.includes('-----BEGIN') || /^[a-z\d+/=\s]+$/i.test(inline)) return decoded;
    throw file.invalid(`${at}.${kind}.${field}-data`, `${field}-data is not base64`);
  }
  const path = fields[field];
  // As for kubectl, a relative path starts at the kubeconfig that has it.
  return path ? readTextFile(resolve(dirname(file.path), path)) : undefined;
}

/**
 * Reads a context, by default the current one. Several files are merged as by kubectl: the first to set the current context,
 * or to have an entry of some name, wins. Throws an Error that names the file and what is missing.
 */
export const readKubeconfig = (paths: string | readonly string[], contextName?: string): KubeconfigContext =>
  readNamedContext(paths, contextName).context;

export interface NamedContext {
  readonly contextName: string;
  readonly context: KubeconfigContext;
  /** For the fields that only balsactl follows. The daemon must never run a kubeconfig's exec plugin. */
  readonly entries: Readonly<Record<'cluster' | 'user', KubeconfigEntry>>;
}

/** As `readKubeconfig`, with the context's name and entries. */
export function readNamedContext(paths: string | readonly string[], contextName?: string): NamedContext {
  const files = [paths].flat().map(parseFile);
  const current = files.find(({ content }) => content['current-context']) ?? files[0]!;
  const find = (kind: Kind, name: string | undefined, file: ParsedFile, field: string): KubeconfigEntry => {
    const found = entriesOf(files, kind).find((entry) => entry.name === name);
    if (found === undefined) throw file.invalid(field, `no ${kind} named ${JSON.stringify(name ?? '')}`);
    return found;
  };
  const {
    fields: context,
    file,
    name = '',
  } = contextName
    ? find('context', contextName, current, 'contexts')
    : find('context', current.content['current-context'], current, 'current-context');
  const cluster = find('cluster', context['cluster'], file, 'clusters');
  const user = find('user', context['user'], file, 'users');
  const ca = pemOf(cluster, 'certificate-authority');
  const { server, 'tls-server-name': tlsServerName } = cluster.fields;
  if (ca === undefined && cluster.fields['insecure-skip-tls-verify'])
    throw cluster.file.invalid(
      `${cluster.at}.cluster.insecure-skip-tls-verify`,
      "insecure-skip-tls-verify is not supported, because credentials go only to a verified server: replace it with the cluster's certificate-authority",
    );
  if (!server || ca === undefined)
    throw cluster.file.invalid(
      cluster.at,
      `cluster ${JSON.stringify(cluster.name)} needs a server and a certificate-authority`,
    );
  // Another file may call another cluster by the same name.
  const servers = entriesOf([cluster.file], 'cluster').flatMap(({ name, fields: { server: own } }) =>
    own !== undefined && URL.canParse(own) && name === nameOf(cluster.name ?? '', own) ? [own] : [],
  );
  const controlPort = controlPortOf(cluster.fields);
  const [cert, key] = [pemOf(user, 'client-certificate'), pemOf(user, 'client-key')];
  const [{ token }, { namespace }] = [user.fields, context];
  const found = {
    server,
    ca,
    ...(servers.length === 0 ? {} : { servers }),
    ...(controlPort === undefined ? {} : { controlPort }),
    ...(!tlsServerName ? {} : { tlsServerName: String(tlsServerName) }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
    ...(!token ? {} : { token }),
    ...(!namespace ? {} : { namespace: String(namespace) }),
  };
  return { contextName: name, context: found, entries: { cluster, user } };
}

export const homeKubeconfigPath = (): string => join(homedir(), '.kube/config');

export class MissingKubeconfigError extends Error {
  override readonly name = 'MissingKubeconfigError';
}

/** The files of `KUBECONFIG` that exist, or undefined if it names none. Throws if all are missing: another file would be another cluster. */
export function listedKubeconfigs(environment: NodeJS.ProcessEnv = process.env): readonly string[] | undefined {
  const listed = environment['KUBECONFIG']?.split(':').filter((path) => path !== '') ?? [];
  if (listed.length === 0) return undefined;
  // A file that the user may not read is not missing.
  const present = listed.filter((path) => statIfPresent(path) !== undefined);
  if (present.length === 0)
    throw new MissingKubeconfigError(
      `no kubeconfig: KUBECONFIG names ${listed.join(':')}, which does not exist; correct or unset it`,
    );
  return present;
}
