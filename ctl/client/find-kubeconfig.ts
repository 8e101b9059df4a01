import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { readTextFile } from '../../daemon/apimachinery/text-file.ts';
import { readSingleMap } from '../../daemon/apimachinery/yaml-reader.ts';
import {
  homeKubeconfigPath,
  listedKubeconfigs,
  MissingKubeconfigError,
  type NamedContext,
  readNamedContext,
} from '../../daemon/client/kubeconfig.ts';
import { type Warn, warnOnStderr } from '../../daemon/config/repeated-flags.ts';
import { readOptions, serviceOptionsFile } from '../installation/service-options.ts';
import { unreadableKubeconfig } from './kubeconfig-problems.ts';

const defaultDataDir = '/var/lib/balsa';

const localOrigin = "this server's own";
const homeOrigin = 'the default';

const readMap = (file: string): Record<string, unknown> => readSingleMap(readTextFile(file), file, 'plain') ?? {};

/** The data directory of this host's balsad, from the same sources and in the same order as balsad reads it. */
function localDataDir(environment: NodeJS.ProcessEnv, optionsFile: string): string {
  const variables = { ...readOptions(optionsFile), ...environment };
  const configFile = variables['BALSA_CONFIG'];
  const fromConfig = (file: string) => readMap(file)['dataDir'] as string | undefined;
  return (
    variables['BALSA_DATA_DIR'] ?? (configFile === undefined ? undefined : fromConfig(configFile)) ?? defaultDataDir
  );
}

/** The administrator's kubeconfig of the server on this host, or why there is none to use. */
function localKubeconfig(environment: NodeJS.ProcessEnv, optionsFile: string): FoundKubeconfig | { problem: string } {
  try {
    const path = join(localDataDir(environment, optionsFile), 'admin.kubeconfig');
    return { path, origin: localOrigin, ...readNamedContext(path) };
  } catch (error) {
    const { code, path, message } = error as NodeJS.ErrnoException;
    if (code === 'EACCES') return { problem: `only root can read ${path}, so use sudo` };
    return { problem: code === 'ENOENT' ? `${path}, which a server has, is not on this host` : message };
  }
}

function currentClusterName(path: string): string | undefined {
  const file = readMap(path) as {
    'current-context'?: string;
    contexts?: { name?: string; context?: { cluster?: string } }[];
  };
  return file.contexts?.find(({ name }) => name === file['current-context'])?.context?.cluster;
}

const certificatesIn = (pem: string): readonly string[] => pem.replace(/\s/g, '').match(/[\w+/=]{64,}/g) ?? [];

export const shareCertificate = (pem: string, other: string): boolean =>
  certificatesIn(pem).some((certificate) => certificatesIn(other).includes(certificate));

export interface KubeconfigFlags {
  readonly kubeconfig?: string;
  readonly context?: string;
}

export interface FoundKubeconfig extends NamedContext {
  /** For messages: the file, or several as in `$KUBECONFIG`. */
  readonly path: string;
  /** Why that file is used, such as `from $KUBECONFIG`. */
  readonly origin: string;
}

export const describeKubeconfig = ({ path, origin, contextName }: FoundKubeconfig): string =>
  `the context ${JSON.stringify(contextName)} of the kubeconfig ${path} (${origin})`;

/** Throws an Error that names the file, and why it was chosen. */
export function readFound(paths: readonly string[], origin: string, contextName: string | undefined): FoundKubeconfig {
  const path = paths.join(':');
  try {
    return { path, origin, ...readNamedContext(paths, contextName) };
  } catch (error) {
    throw unreadableKubeconfig(error, path, origin);
  }
}

/** On a server: the user's own context if it has a client certificate for this cluster, or for a Balsa cluster elsewhere. */
function ownOrLocal(path: string, local: FoundKubeconfig): FoundKubeconfig {
  let own: FoundKubeconfig;
  try {
    own = readFound([path], homeOrigin, undefined);
  } catch {
    return local; // Absent, or of a kind that Balsa does not write, such as one without a CA.
  }
  const { cert, ca, server, namespace } = own.context;
  if (shareCertificate(ca, local.context.ca)) {
    if (cert !== undefined) return own;
    // kubectl works on this cluster too, so both must mean the same objects.
    return namespace === undefined ? local : { ...local, context: { ...local.context, namespace } };
  }
  // With another CA at this cluster's address, it is left from an earlier cluster.
  const isStale = [local.context.server, ...(local.context.servers ?? [])].includes(server);
  const isBalsa = cert !== undefined && !isStale && /^balsa(-|$)/.test(currentClusterName(path) ?? '');
  return isBalsa ? own : local;
}

/**
 * Reads the context to use: of `--kubeconfig`, else the files of `$KUBECONFIG`, else `~/.kube/config`, else the server's own.
 * On a server, a current context in `~/.kube/config` that is not Balsa's is passed over, and so is a `$KUBECONFIG` without a file.
 * Throws when there is none.
 */
export function findKubeconfig(
  flags: KubeconfigFlags,
  environment: NodeJS.ProcessEnv = process.env,
  optionsFile: string = serviceOptionsFile,
  warn: Warn = warnOnStderr,
): FoundKubeconfig {
  if (flags.kubeconfig !== undefined) return readFound([flags.kubeconfig], 'from --kubeconfig', flags.context);
  try {
    const listed = listedKubeconfigs(environment);
    if (listed !== undefined) return readFound(listed, 'from $KUBECONFIG', flags.context);
  } catch (error) {
    if (!(error instanceof MissingKubeconfigError)) throw error;
    // `~/.kube/config` is no fallback: the variable was set to get away from that cluster.
    const local = localKubeconfig(environment, optionsFile);
    if (!('path' in local)) throw error;
    const found = readFound([local.path], localOrigin, flags.context);
    warn(
      `KUBECONFIG names ${environment['KUBECONFIG']}, which does not exist; using this server's cluster at ${found.context.server} (${found.path})`,
    );
    return found;
  }
  const own = homeKubeconfigPath();
  const local = localKubeconfig(environment, optionsFile);
  if ('path' in local && !flags.context) return ownOrLocal(own, local);
  if (existsSync(own)) return readFound([own], homeOrigin, flags.context);
  if ('path' in local) return readFound([local.path], localOrigin, flags.context);
  throw new Error(`no kubeconfig: set KUBECONFIG, or name one with --kubeconfig <file>; ${local.problem}`);
}

/** Returns the server's own kubeconfig if balsactl falls back to it. kubectl does not, and might reach another cluster. */
export function kubeconfigUnknownToKubectl(): string | undefined {
  try {
    const { origin, path } = findKubeconfig({});
    return origin === localOrigin ? path : undefined;
  } catch {
    return undefined; // kubectl reports what is wrong with the kubeconfig.
  }
}

/** Returns a server's `admin.kubeconfig`: the one that `$KUBECONFIG` names, else this host's. Throws when there is none. */
export function findAdminKubeconfig(): string {
  const named = process.env['KUBECONFIG']?.split(':').find((path) => path !== '') ?? '';
  if (basename(named) === 'admin.kubeconfig' && existsSync(named)) return named;
  const local = localKubeconfig(process.env, serviceOptionsFile);
  if ('path' in local) return local.path;
  throw new Error(`${local.problem}; --kubeconfig <file> names a copy of it`);
}
