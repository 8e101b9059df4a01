/** Gives a Warning event to each Ingress that nothing serves. It runs on the leader, whichever controller the cluster has. */

import { traefikAdvice } from '../apimachinery/balsa/traefik-annotations.ts';
import {
  classNameOf,
  isOurClass,
  isOurs,
  isTraefikClassFree,
  nginxClassName,
  traefikClassName,
} from '../apimachinery/ingress-class.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import type { Ingress, IngressClass } from '../apimachinery/types/networking-v1.ts';
import { ingressclasses, ingresses } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { createWorkQueue } from '../client/work-queue.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import type { Stoppable } from '../lib/components/component.ts';
import type { Logger } from '../lib/logger.ts';
import { inBackground } from '../lib/uncaught-errors.ts';

export interface UnservedIngressesOptions {
  readonly client: ApiClient;
  readonly clock?: Clock;
  readonly logger: Logger;
}

/** A chart may create its class just after its Ingress. */
const classDelayMs = 3000;
/** A cloud's load balancer takes minutes. */
const addressDelayMs = 300_000;
/** Events expire after an hour. */
const repeatMs = 1_800_000;

/** Returns why no controller is responsible for an Ingress, if none is. */
function missingClass(ingress: Ingress, classes: readonly IngressClass[]): string | undefined {
  const name = classNameOf(ingress);
  const names = classes.map(({ metadata }) => metadata.name);
  const isTraefik = name === traefikClassName;
  if (names.includes(name) || isOurs(ingress, classes) || (isTraefik && !isTraefikClassFree(ingress, classes)))
    return undefined;
  const cause = name === undefined ? 'it names no IngressClass' : `IngressClass ${name} does not exist`;
  const choice =
    names.length === 0
      ? 'The cluster has no IngressClass: install an Ingress controller'
      : `Set ingressClassName to one of: ${names.sort().slice(0, 8).join(', ')}`;
  const canServe = (isTraefik || name === nginxClassName) && classes.some(isOurClass);
  return [
    `nothing serves this Ingress: ${cause}`,
    choice,
    ...(canServe ? [`To have Balsa's proxy serve this class: balsactl config set ingress-${name}-class=true`] : []),
    ...(isTraefik ? [traefikAdvice] : []),
  ].join('. ');
}

export function reportUnservedIngresses(options: UnservedIngressesOptions): Stoppable {
  const { client, clock = systemClock, logger } = options;
  const informers = createSharedInformers(client, logger);
  const all = informers.informer(ingresses);
  const classes = informers.informer(ingressclasses);
  const recorder = createEventRecorder(client, { component: 'balsa-ingress', logger });
  const queue = createWorkQueue('unserved_ingresses', { logger, clock });
  /** By key: since when an Ingress with a class has had no address. Infinity once that is reported. */
  const waitingSince = new Map<string, number>();

  const check = async (key: string): Promise<void> => {
    const ingress = all.lister.get(key);
    if (ingress === undefined || ingress.status?.loadBalancer?.ingress?.length) return void waitingSince.delete(key);
    if (!classes.hasSynced()) return queue.addAfter(key, classDelayMs);
    const message = missingClass(ingress, classes.lister.list());
    if (message !== undefined) {
      waitingSince.delete(key);
      recorder.event(ingress, 'Warning', 'NoController', message);
      return queue.addAfter(key, repeatMs);
    }
    const since = waitingSince.get(key) ?? clock.now();
    waitingSince.set(key, since);
    if (since === Infinity) return;
    if (clock.now() < since + addressDelayMs) return queue.addAfter(key, since + addressDelayMs - clock.now());
    waitingSince.set(key, Infinity);
    const cause = `the controller of class ${classNameOf(ingress)} has given this Ingress no address`;
    recorder.event(ingress, 'Warning', 'NoAddress', `${cause}. If it does not answer, check that this controller runs`);
  };
  const changed = (ingress: Ingress): void => {
    const key = keyOf(ingress);
    if (!ingress.status?.loadBalancer?.ingress?.length || waitingSince.has(key)) queue.addAfter(key, classDelayMs);
  };
  const classChanged = (): void => all.lister.list().forEach(changed);
  all.addHandler({ onAdd: changed, onUpdate: changed, onDelete: changed });
  classes.addHandler({ onAdd: classChanged, onUpdate: classChanged, onDelete: classChanged });
  inBackground(logger, informers.start());
  queue.run(check, 1);
  return {
    async stop() {
      await informers.stop();
      await queue.shutDown();
      await recorder.flush();
    },
  };
}
