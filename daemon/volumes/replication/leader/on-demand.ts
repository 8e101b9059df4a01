import type { KubernetesObject } from '../../../apimachinery/resource.ts';
import { nodes, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { Stoppable } from '../../../lib/components/component.ts';
import { inBackground } from '../../../lib/uncaught-errors.ts';
import { replicatedVolumesAnnotation, replicationAnnotation } from '../rules/record.ts';
import type { ReplicationController, ReplicationOptions } from './replication-controller.ts';

/** Loads and starts the `ReplicationController` with the cluster's first replicated volume. */
export function replicateOnDemand(options: ReplicationOptions): Stoppable {
  const { informers, logger } = options;
  let controller: ReplicationController | undefined;
  let state: 'idle' | 'started' | 'stopped' = 'idle';

  const start = async (): Promise<void> => {
    const module = await import('./replication-controller.ts');
    if (state !== 'started') return;
    controller = new module.ReplicationController(options);
    await informers.start().catch((error: unknown) => {
      if (state === 'started') throw error;
    });
    if (state === 'started') controller.run();
  };
  const startsWith = (annotation: string) => {
    const look = ({ metadata }: KubernetesObject): void => {
      if (state !== 'idle' || metadata?.annotations?.[annotation] === undefined) return;
      state = 'started';
      inBackground(logger, start());
    };
    return { logger, onAdd: look, onUpdate: look };
  };
  const subscriptions = [
    informers.informer(persistentvolumes).addHandler(startsWith(replicationAnnotation)),
    informers.informer(nodes).addHandler(startsWith(replicatedVolumesAnnotation)),
  ];

  return {
    async stop() {
      state = 'stopped';
      for (const unsubscribe of subscriptions) unsubscribe();
      await controller?.stop();
    },
  };
}
