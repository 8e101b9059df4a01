import { createRequire } from 'node:module';
import type { KubernetesObject } from '../../apimachinery/resource.ts';

/** For tests: the official JavaScript client, as far as they use it. */
export interface ClientNode {
  readonly KubeConfig: new () => KubeConfig;
  readonly makeInformer: (
    config: KubeConfig,
    path: string,
    list: () => Promise<{ items: KubernetesObject[] }>,
  ) => Informer;
  readonly Watch: new (
    config: KubeConfig,
  ) => {
    watch(
      path: string,
      query: Readonly<Record<string, string>>,
      event: (type: string, object: KubernetesObject) => void,
      done: (error: unknown) => void,
    ): Promise<AbortController>;
  };
  readonly setHeaderOptions: (name: string, value: string) => object;
}

export interface KubeConfig {
  loadFromFile(path: string): void;
  makeApiClient(type: unknown): GroupApi;
}

/** `createNamespacedPod`, `listNode`, ...: one method for each verb of each kind. */
export type GroupApi = Readonly<Record<string, (request: object, options?: object) => Promise<KubernetesObject>>>;

export interface Informer {
  on(event: string, heard: (object: KubernetesObject) => void): void;
  start(): Promise<void>;
  stop(): Promise<void>;
}

const require = createRequire(import.meta.url);

/**
 * The client's HTTP library wants a newer Node than this project does: it looks for three functions, and uses only the
 * last one here.
 */
function fillIn(): void {
  const missing = <T extends object>(target: T, name: string, value: unknown) => {
    if (!(name in target)) Object.defineProperty(target, name, { value, configurable: true, writable: true });
  };
  missing(require('node:zlib') as object, 'createZstdDecompress', () => {
    throw new Error('this Node cannot read zstd');
  });
  missing(require('node:worker_threads') as object, 'markAsUncloneable', () => undefined);
  missing(Promise, 'withResolvers', () => {
    let resolve: unknown;
    let reject: unknown;
    const promise = new Promise((...both) => {
      [resolve, reject] = both;
    });
    return { promise, resolve, reject };
  });
}

export async function loadClientNode(): Promise<ClientNode & Readonly<Record<string, unknown>>> {
  fillIn();
  const name = '@kubernetes/client-node';
  return (await import(name)) as ClientNode & Readonly<Record<string, unknown>>;
}
