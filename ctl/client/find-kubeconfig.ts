import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { readTextFile } from '../../daemon/apimachinery/text-file.ts';
import { readSingleMap } from '../../daemon/apimachinery/yaml-reader.ts';
import { defaultKubeconfigPath, type KubeconfigContext, readKubeconfig } from '../../daemon/client/kubeconfig.ts';
import { readOptions, serviceOptionsFile } from '../installation/service-options.ts';

const defaultDataDir = '/var/lib/balsa';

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
function localKubeconfig(
  environment: NodeJS.ProcessEnv,
  optionsFile: string,
): { path: string; context: KubeconfigContext } | { problem: string } {
  try {
    const path = join(localDataDir(environment, optionsFile), 'admin.kubeconfig');
    return { path, context: readKubeconfig(path) };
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

/** Whether `path` has a client certificate for this host's cluster, or for a Balsa cluster elsewhere. */
function isForBalsa(path: string, local: KubeconfigContext): boolean {
  let context: KubeconfigContext;
  try {
    context = readKubeconfig(path);
  } catch {
    return false; // Of a kind that Balsa does not write, such as one without a CA.
  }
  if (context.cert === undefined) return false;
  if (shareCertificate(context.ca, local.ca)) return true;
  // With another CA at this cluster's address, it is left from an earlier cluster.
  const isStale = [local.server, ...(local.servers ?? [])].includes(context.server);
  return !isStale && /^balsa(-|$)/.test(currentClusterName(path) ?? '');
}

/**
 * Returns the kubeconfig to use without `--kubeconfig`: that of `$KUBECONFIG`, else `~/.kube/config`, else the server's own.
 * On a server, a `~/.kube/config` that is not Balsa's is passed over. Throws when there is none.
 */
export function findKubeconfig(
  environment: NodeJS.ProcessEnv = process.env,
  optionsFile: string = serviceOptionsFile,
): string {
  const own = defaultKubeconfigPath(environment);
  if (environment['KUBECONFIG'] && existsSync(own)) return own;
  const local = localKubeconfig(environment, optionsFile);
  if ('path' in local) return existsSync(own) && isForBalsa(own, local.context) ? own : local.path;
  if (existsSync(own)) return own;
  throw new Error(`no kubeconfig: set KUBECONFIG, or name one with --kubeconfig <file>; ${local.problem}`);
}

/** Returns a server's `admin.kubeconfig`: the one that `$KUBECONFIG` names, else this host's. Throws when there is none. */
export function findAdminKubeconfig(): string {
  const named = defaultKubeconfigPath();
  if (basename(named) === 'admin.kubeconfig' && existsSync(named)) return named;
  const local = localKubeconfig(process.env, serviceOptionsFile);
  if ('path' in local) return local.path;
  throw new Error(`${local.problem}; --kubeconfig <file> names a copy of it`);
}
