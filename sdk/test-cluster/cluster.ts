import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { ApiClient } from '../../daemon/client/api-client.ts';
import { createHttpsClient } from '../../daemon/client/https-client.ts';
import { createRestCallers } from '../../daemon/rpc/rest-caller.ts';
import { checkFields, type FieldRule, text } from './fields.ts';
import type { ClusterProcess } from './launch.ts';
import type { ClusterAccess } from './messages.ts';
import { Objects } from './objects.ts';
import { sleep } from './real-time.ts';
import type { NodeSimulation, PodSimulation } from './simulations.ts';
import { type Condition, waitUntil } from './wait.ts';

export interface ObjectOptions {
  /** Default: `default`. */
  readonly namespace?: string;
}

export interface ListOptions extends ObjectOptions {
  readonly labelSelector?: string;
}

export interface WaitOptions extends ListOptions {
  /** Default: 30 seconds. */
  readonly timeoutMs?: number;
}

/** An object of any kind. Name its type, as in `get<Pod>(...)`, to have its fields checked. */
// biome-ignore lint/suspicious/noExplicitAny: tests read fields of kinds that have no type
export type AnyObject = Record<string, any>;

export interface Cluster extends AsyncDisposable {
  /** The text of an administrator's kubeconfig. */
  readonly kubeconfig: string;
  /** A file with that text, for `KUBECONFIG` or `--kubeconfig` of kubectl, Helm and balsactl. */
  readonly kubeconfigPath: string;
  /** The URL of the API server. */
  readonly server: string;
  /** `host:port` of the control API. balsactl finds it in the kubeconfig. */
  readonly controlAddress: string;
  /** The administrator's client; `balsa/sdk` has the resources that it takes. */
  readonly client: ApiClient;
  /** Applies YAML or JSON texts and objects in order, on the server side, and returns the objects as they are stored. */
  apply(...manifests: (string | object | readonly object[])[]): Promise<KubernetesObject[]>;
  /** Returns one object, such as `deployment/web`, or all of a type, such as `pods`. */
  get<T = AnyObject>(target: `${string}/${string}`, options?: ObjectOptions): Promise<T>;
  get<T = AnyObject>(type: string, options?: ListOptions): Promise<T[]>;
  /** Waits until the condition holds for one object, or for the list of a type. Returns that. */
  waitFor<T = AnyObject>(target: `${string}/${string}`, condition: Condition<T>, options?: WaitOptions): Promise<T>;
  waitFor<T = AnyObject>(type: string, condition: Condition<T[]>, options?: WaitOptions): Promise<T[]>;
  /** Says what a pod, the pods of a workload or a node do from now on. `{}` makes them healthy. */
  simulate(
    target: `${string}/${string}`,
    simulation: PodSimulation | NodeSimulation,
    options?: ObjectOptions,
  ): Promise<void>;
  /** Ends the cluster and removes its files. It may be called again. */
  stop(): Promise<void>;
}

/** A process that hangs is killed after this long. */
const stopTimeoutMs = 10_000;
/** The sandboxes of some test runners lack the symbol; compilers then use this one. */
const asyncDispose: typeof Symbol.asyncDispose = Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose');
const administrator = { name: 'kubernetes-admin', groups: ['system:masters', 'system:authenticated'] };

const objectFields = { namespace: text };
const listFields = { ...objectFields, labelSelector: text };
const timeout: FieldRule = { expected: 'a number above 0', accepts: (value) => typeof value === 'number' && value > 0 };

export function connectCluster({ child, ended }: ClusterProcess, access: ClusterAccess): Cluster {
  const { kubeconfig, kubeconfigPath, apiPort, controlPort, tls } = access;
  const server = `https://127.0.0.1:${apiPort}`;
  const client = createHttpsClient({ servers: [server], tls, userAgent: 'balsa-testing' });
  const callers = createRestCallers({ host: '127.0.0.1', port: apiPort, tls });
  const objects = new Objects(callers.as(administrator), access.hasControllers);
  let whyGone: string | undefined;
  const close = (why: string): void => {
    whyGone ??= why;
    client.close();
    callers.close();
  };
  void ended.then((how) => close(`the cluster's process has ended (${how})`));

  /** A stopped cluster refuses calls, because another cluster may have its port by now. */
  const running = (): Objects => {
    if (whyGone !== undefined) throw new Error(whyGone);
    return objects;
  };
  const stop = async (): Promise<void> => {
    close('the cluster has been stopped');
    if (child.connected) child.disconnect();
    await Promise.race([ended, sleep(stopTimeoutMs).then(() => child.kill('SIGKILL'))]);
    await ended;
  };

  return {
    kubeconfig,
    kubeconfigPath,
    server,
    controlAddress: `127.0.0.1:${controlPort}`,
    client,
    apply: async (...manifests) => running().apply(manifests.flat()),
    async get(target: string, options: ListOptions = {}) {
      const { namespace = 'default', labelSelector } = checkFields<ListOptions>(options, listFields, 'options');
      return (await running().get(target, namespace, labelSelector)) as never;
    },
    async waitFor(target: string, condition: Condition<never>, options: WaitOptions = {}) {
      const checked = checkFields<WaitOptions>(options, { ...listFields, timeoutMs: timeout }, 'options');
      const { namespace = 'default', labelSelector, timeoutMs = 30_000 } = checked;
      if (typeof condition !== 'string' && typeof condition !== 'function')
        throw new TypeError('the condition must be a function, the type of a status condition, or "deleted"');
      const read = () => running().find(target, namespace, labelSelector);
      return (await waitUntil(target, read, condition, timeoutMs)) as never;
    },
    async simulate(target, simulation, options = {}) {
      const { namespace = 'default' } = checkFields<ObjectOptions>(options, objectFields, 'options');
      await running().simulate(target, simulation, namespace);
    },
    stop,
    [asyncDispose]: stop,
  };
}
