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

export async function loadClientNode(): Promise<ClientNode & Readonly<Record<string, unknown>>> {
  const name = '@kubernetes/client-node';
  return (await import(name)) as ClientNode & Readonly<Record<string, unknown>>;
}
