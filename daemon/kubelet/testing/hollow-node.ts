import type { Container, Pod, PodSpec } from '../../apimachinery/types/core-v1.ts';
import { events, pods } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { createLogger } from '../../lib/logger.ts';
import { soon } from '../../lib/testing/eventually.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { hollowHost } from '../hollow/hollow-host.ts';
import { type HollowOptions, HollowRuntime } from '../hollow/hollow-runtime.ts';
import { type Kubelet, type KubeletOptions, startKubelet } from '../kubelet.ts';

/** Starts a kubelet on `runtime`, by default as the node `n1`. */
export const startHollowKubelet = (
  runtime: HollowRuntime,
  options: Pick<KubeletOptions, 'client' | 'dataDir'> & Partial<KubeletOptions>,
): Promise<Kubelet> =>
  startKubelet({
    nodeName: 'n1',
    nodeIp: '192.0.2.1',
    host: hollowHost(runtime),
    clusterDns: ['10.96.0.10'],
    clusterDomain: 'cluster.local',
    logger: createLogger('test', process.env['BALSA_LOG_LEVEL'] ?? 'error'),
    ...options,
  });

/** A kubelet on a hollow runtime and an API in memory, stopped when the test ends. Each pod has one container, named like it. */
export async function startHollowNode(
  t: { teardown(handler: () => unknown): void },
  hollow: HollowOptions = {},
  more: Partial<KubeletOptions> = {},
) {
  const client = new FakeClient();
  const runtime = new HollowRuntime({ images: ['app:v1'], ...hollow });
  const dataDir = temporaryDirectory(t);
  const options = { client, dataDir, ...more };
  let kubelet = await startHollowKubelet(runtime, options);
  t.teardown(() => kubelet.stop());
  const key = (name: string) => ({ namespace: 'default', name });
  const get = (name: string): Promise<Pod> => client.get(pods, key(name));
  const until = (name: string, accept: (pod: Pod) => unknown): Promise<Pod> =>
    soon(`pod ${name}: ${accept}`, () => get(name).then((pod) => Boolean(accept(pod)) && pod));
  const create = (name: string, spec: Partial<PodSpec> = {}, container: Partial<Container> = {}, metadata = {}) =>
    client.create(pods, {
      metadata: { ...key(name), ...metadata },
      spec: { nodeName: 'n1', restartPolicy: 'Always', containers: [{ name, image: 'app:v1', ...container }], ...spec },
    });
  const containerOf = (name: string) =>
    [...runtime.containers.values()].findLast(({ config }) => config.metadata?.name === name);
  const eventsOf = async (name: string) =>
    (await client.list(events, { namespace: 'default' })).items.filter((one) => one.involvedObject.name === name);
  return {
    client,
    runtime,
    dataDir,
    create,
    get,
    until,
    containerOf,
    eventsOf,
    patch: (name: string, patch: object) => client.patch(pods, key(name), patch, { type: 'merge' }),
    remove: (name: string, gracePeriodSeconds?: number) => client.delete(pods, key(name), { gracePeriodSeconds }),
    /** Ends the running container of this name. */
    exit: (name: string, code: number) => runtime.exit(runtime.running(name).id, code),
    stop: () => kubelet.stop(),
    problem: () => kubelet.problem(),
    inPhase: (name: string, phase: string) => until(name, ({ status }) => status?.phase === phase),
    async restart(meanwhile?: () => Promise<unknown>): Promise<void> {
      await kubelet.stop();
      await meanwhile?.();
      kubelet = await startHollowKubelet(runtime, options);
    },
    /** Creates a pod, waits until it runs, and returns what the runtime was told. */
    async run(...args: Parameters<typeof create>) {
      await create(...args);
      const pod = await until(args[0], ({ status }) => status?.containerStatuses?.[0]?.state?.running);
      const { config, sandboxId } = containerOf(args[0])!;
      return { pod, config, sandbox: runtime.sandboxes.get(sandboxId)!.config };
    },
    /** Waits for the pod's event with that reason, and returns its message. */
    warning: (name: string, reason: string, text = /^/): Promise<string> =>
      soon(`${reason} for ${name}`, async () => {
        const warnings = (await eventsOf(name)).filter((one) => one.type === 'Warning' && one.reason === reason);
        return warnings.find(({ message = '' }) => text.test(message))?.message;
      }),
  };
}
