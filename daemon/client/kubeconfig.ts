import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { stringify } from 'yaml';
import { lineOfField } from '../apimachinery/source-lines.ts';
import { InputError, readTextFile } from '../apimachinery/text-file.ts';
import { readSingleMap } from '../apimachinery/yaml-reader.ts';

/** What a kubeconfig's context says: one server and one user. */
export interface KubeconfigContext {
  readonly server: string;
  /** Each server of the cluster at an address of its own: kubectl reaches them with `--cluster`, balsactl by itself. */
  readonly servers?: readonly string[];
  /** Of Balsa's control API, where that is not the default. */
  readonly controlPort?: number;
  /** PEM. */
  readonly ca: string;
  readonly cert?: string;
  readonly key?: string;
  readonly token?: string;
  readonly namespace?: string;
}

interface Named {
  readonly name?: string;
}
interface KubeconfigFile {
  readonly 'current-context'?: string;
  readonly contexts?: readonly (Named & { context?: { cluster?: string; user?: string; namespace?: string } })[];
  readonly clusters?: readonly (Named & { cluster?: Record<string, string | undefined> })[];
  readonly users?: readonly (Named & { user?: Record<string, string | undefined> })[];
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
        cluster: { server, 'certificate-authority-data': base64(context.ca), extensions },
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

/** Reads the current context. Throws an Error that names the file and what is missing. */
export function readKubeconfig(path: string): KubeconfigContext {
  const text = readTextFile(path);
  const invalid = (field: string, rule: string): Error => new InputError(path, lineOfField(text, field), rule);
  const file = (readSingleMap(text, path, 'plain') ?? {}) as KubeconfigFile;
  const find = <T extends Named>(kind: string, items: readonly T[] | undefined, name: string | undefined): T => {
    if (!Array.isArray(items ?? [])) throw invalid(`${kind}s`, `${kind}s must be a list`);
    const found = items?.find((item) => item !== null && item.name === name);
    if (found === undefined)
      throw invalid(
        kind === 'context' ? 'current-context' : `${kind}s`,
        `no ${kind} named ${JSON.stringify(name ?? '')}`,
      );
    return found;
  };
  const context = find('context', file.contexts, file['current-context']).context ?? {};
  const cluster = find('cluster', file.clusters, context.cluster).cluster ?? {};
  const user = find('user', file.users, context.user).user ?? {};
  const pem = (section: Record<string, string | undefined>, field: string): string | undefined => {
    const inline = section[`${field}-data`];
    if (inline) {
      const decoded = Buffer.from(inline, 'base64').toString('utf8');
      if (decoded.includes('-----BEGIN') || /^[a-z\d+/=\s]+$/i.test(inline)) return decoded;
      const entry =
        section === cluster
          ? `clusters[${file.clusters?.findIndex((one) => one?.cluster === section)}].cluster`
          : `users[${file.users?.findIndex((one) => one?.user === section)}].user`;
      throw invalid(`${entry}.${field}-data`, `${field}-data is not base64`);
    }
    const at = section[field];
    // As for kubectl, a relative path starts at the kubeconfig.
    return at ? readTextFile(resolve(dirname(path), at)) : undefined;
  };
  const ca = pem(cluster, 'certificate-authority');
  if (!cluster['server'] || ca === undefined)
    throw invalid(
      `clusters[${file.clusters?.findIndex((one) => one?.name === context.cluster)}]`,
      `cluster ${JSON.stringify(context.cluster)} needs a server and a certificate-authority`,
    );
  const servers = (file.clusters ?? []).flatMap(({ name, cluster: { server } = {} }) =>
    server !== undefined && URL.canParse(server) && name === nameOf(context.cluster ?? '', server) ? [server] : [],
  );
  const controlPort = controlPortOf(cluster);
  const cert = pem(user, 'client-certificate');
  const key = pem(user, 'client-key');
  return {
    server: cluster['server'],
    ca,
    ...(servers.length === 0 ? {} : { servers }),
    ...(controlPort === undefined ? {} : { controlPort }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
    ...(!user['token'] ? {} : { token: user['token'] }),
    ...(!context.namespace ? {} : { namespace: context.namespace }),
  };
}

/** Where kubectl looks: the first file of `KUBECONFIG`, else `~/.kube/config`. */
export function defaultKubeconfigPath(environment: NodeJS.ProcessEnv = process.env): string {
  return environment['KUBECONFIG']?.split(':').find((path) => path !== '') ?? join(homedir(), '.kube/config');
}
