// GET requests to the Kubernetes API of the cluster that is moved. Nothing here can change it.
import { existsSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { parseExact } from '../../../daemon/apimachinery/exact-json.ts';
import { homeKubeconfigPath, listedKubeconfigs } from '../../../daemon/client/kubeconfig.ts';
import { pollUntil } from '../../../daemon/lib/retry.ts';
import { sendRequest, targetOf } from '../../../daemon/transport/http/client.ts';
import { ProxyAgent } from '../../../daemon/transport/http/proxy-agent.ts';
import { credentialsOf } from '../../client/credentials/user-credentials.ts';
import { type FoundKubeconfig, readFound } from '../../client/find-kubeconfig.ts';
import { proxyOfKubeconfig } from '../../client/proxy-route.ts';
import { explainUnauthorized, explainUnreachable } from './source-failure.ts';

/** Where the distributions keep the administrator's kubeconfig on a server. */
const adminKubeconfigs = [
  '/etc/rancher/k3s/k3s.yaml',
  '/var/lib/k0s/pki/admin.conf',
  '/var/snap/microk8s/current/credentials/client.config',
  '/etc/kubernetes/admin.conf',
];
const requestTimeoutMs = 120_000;
const maxAttempts = 5;

export class SourceError extends Error {
  readonly statusCode: number;
  constructor(statusCode: number, message: string) {
    super(message);
    this.statusCode = statusCode;
  }
}

export interface SourceApi {
  readonly server: string;
  /** Both throw a SourceError for any status but 200. */
  bytes(path: string): Promise<Buffer>;
  json<T>(path: string): Promise<T>;
}

/**
 * Returns the kubeconfig context of `path`, else of `$KUBECONFIG`, else of a distribution's server on this host, else
 * of `~/.kube/config`.
 */
export function sourceContext(path: string | undefined, contextName: string | undefined): FoundKubeconfig {
  const listed = path === undefined ? listedKubeconfigs() : [path];
  const paths = listed ?? [...adminKubeconfigs, homeKubeconfigPath()].filter(existsSync).slice(0, 1);
  if (paths.length === 0) throw new Error("no kubeconfig: name the old cluster's with --from <file>");
  const origin = path !== undefined ? 'from the command line' : listed ? 'from $KUBECONFIG' : 'the default of --from';
  return readFound(paths, origin, contextName);
}

function messageOf(body: Buffer): string {
  const text = body.toString('utf8');
  try {
    return JSON.parse(text).message ?? text.slice(0, 200);
  } catch {
    return text.slice(0, 200).trim();
  }
}

export function connectToSource(kubeconfig: FoundKubeconfig): SourceApi & Disposable {
  const { server, ca, tlsServerName: servername } = kubeconfig.context;
  const user = credentialsOf(kubeconfig);
  const agent = new ProxyAgent(
    { ca, servername, rejectUnauthorized: true, keepAlive: true },
    proxyOfKubeconfig(kubeconfig),
  );

  async function get(path: string): Promise<{ code: number; body: Buffer }> {
    Object.assign(agent.options, user.certificate());
    // As with kubectl, a server on plain HTTP gets no credential.
    const headers = /^https:/i.test(server) ? await user.headers() : {};
    try {
      const target = targetOf(new URL(`${server.replace(/\/$/, '')}${path}`));
      const response = await sendRequest({ ...target, agent, headers, timeoutMs: requestTimeoutMs });
      return { code: response.statusCode ?? 0, body: await buffer(response) };
    } catch (error) {
      throw new Error(await explainUnreachable(kubeconfig, error));
    }
  }

  async function bytes(path: string): Promise<Buffer> {
    const { code, body } = await pollUntil(() => get(path), {
      intervalMs: (index) => (index + 1) * 1000,
      maxAttempts,
      // A server answers 429 while it fills the cache of a resource.
      isDone: ({ code }) => code !== 429,
    });
    if (code === 200) return body;
    if (code === 401) throw new SourceError(code, explainUnauthorized(kubeconfig));
    throw new SourceError(code, messageOf(body) || `status ${code}`);
  }

  const json = async <T>(path: string): Promise<T> => parseExact((await bytes(path)).toString('utf8')) as T;
  return { server, bytes, json, [Symbol.dispose]: () => agent.destroy() };
}
