import { NamespaceMode } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { isPodTerminal } from '../../apimachinery/conditions.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { ObjectReference, Pod } from '../../apimachinery/types/core-v1.ts';
import type { EventRecorder } from '../../client/event-recorder.ts';
import type { Logger } from '../../lib/logger.ts';
import { Mutex } from '../../lib/mutex.ts';
import type { ImageManager } from '../images/image-manager.ts';
import { overrideRuntime } from '../runtime/override-runtime.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';

/** Given to a kubelet whose client answers from the node's checkpoint. It then removes nothing because the API lacks it. */
export interface OfflineOptions {
  /** The pods that were bound to this node, with the addresses that they had. */
  readonly pods: readonly Pod[];
  /** Asks the pod network to give these addresses to the sandbox that `create` makes. */
  readonly withAddresses: (addresses: readonly string[], create: () => Promise<string>) => Promise<string>;
}

/**
 * Returns a runtime whose sandboxes get the addresses that their pods had, or fail before a container runs in them. The remembered
 * NetworkPolicies and endpoints, on this node and on others, name those addresses.
 */
export function keepingAddresses(runtime: ContainerRuntime, { pods, withAddresses }: OfflineOptions): ContainerRuntime {
  const holders = pods.filter((pod) => !isPodTerminal(pod) && pod.spec.hostNetwork !== true);
  const remembered = new Map(holders.map((pod) => [keyOf(pod), (pod.status?.podIPs ?? []).map(({ ip }) => ip)]));
  const reserved = new Set([...remembered.values()].flat());
  const oneAtATime = new Mutex();
  return overrideRuntime(runtime, {
    runPodSandbox(config, handler) {
      const create = (): Promise<string> => runtime.runPodSandbox(config, handler);
      if (config.linux?.securityContext?.namespaceOptions?.network === NamespaceMode.NODE) return create();
      return oneAtATime.run(async () => {
        // Only a new static pod has no remembered address.
        const wanted = remembered.get(`${config.metadata?.namespace}/${config.metadata?.name}`) ?? [];
        const id = await withAddresses(wanted, create);
        try {
          const { network } = await runtime.podSandboxStatus(id);
          const got = network === undefined ? [] : [network.ip, ...network.additionalIps.map(({ ip }) => ip)];
          const lost = wanted.find((ip) => !got.includes(ip));
          if (lost !== undefined) throw new Error(`the pod's address ${lost} is not available, and no server answers`);
          const foreign = got.find((ip) => reserved.has(ip) && !wanted.includes(ip));
          if (foreign !== undefined) throw new Error(`the address ${foreign} is kept for another pod`);
          return id;
        } catch (error) {
          await runtime.stopPodSandbox(id);
          await runtime.removePodSandbox(id);
          throw error;
        }
      });
    },
  });
}

/** A node without a server is unlikely to reach a registry, so `Always` uses the image that the pod was given before. */
export const preferringLocalImages = (images: ImageManager): ImageManager => ({
  ...images,
  ensure: (pod, container, options) =>
    images.ensure(
      pod,
      container.imagePullPolicy === 'Never' ? container : { ...container, imagePullPolicy: 'IfNotPresent' },
      options,
    ),
});

/** No API takes events, so the log says why a pod does not start. */
export function eventsToLog(logger: Logger): EventRecorder {
  return {
    event(object, type, reason, message) {
      const { kind, namespace, name } = object as ObjectReference;
      if (type === 'Warning') logger.warn({ kind, namespace, name, reason, message }, 'warning event');
    },
    flush: async () => {},
  };
}
