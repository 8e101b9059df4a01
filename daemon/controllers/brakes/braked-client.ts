import { equalJson } from '../../apimachinery/json-value.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../../apimachinery/resource.ts';
import type { ObjectMeta } from '../../apimachinery/types/meta-v1.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { withOverrides } from '../../client/with-overrides.ts';
import type { Clock } from '../../lib/clock.ts';
import type { ControllerContext } from '../controller-context.ts';
import { Brake } from './brake.ts';

/** A write was not sent. Its key is reconciled again after `waitMs`. */
export class BrakedError extends Error {
  readonly waitMs: number;

  constructor(message: string, waitMs: number) {
    super(message);
    this.waitMs = waitMs;
  }
}

/** The object as the controller's last write left it. */
interface LastWrite {
  version: Pick<ObjectMeta, 'resourceVersion' | 'generation'>;
  /** The text of the write, if it was a patch. */
  patch: string | undefined;
  /** The object that the event is about. */
  readonly subject: Parameters<ControllerContext['reportLoop']>[0];
}

const settleMs = 2000;
/** Short, since a fight over an EndpointSlice's label must not hold up its addresses. */
const maxRewritePauseMs = 1000;
/** Long, since each of these writes may leave an object behind. */
const maxCreatePauseMs = 30_000;
const freeWrites = 20;
/** The resources that get a new name each time, and how many of them one owner may create in a row. */
const freeCreates = new Map([
  ['replicasets', freeWrites],
  ['controllerrevisions', freeWrites],
  ['resourceclaims', 100],
  ['endpointslices', 200],
]);

/** Whether an update has built on the controller's last one, with no other writer and no webhook between them. */
function isProgress({ version }: LastWrite, sent: ObjectMeta, stored: ObjectMeta): boolean {
  // Another controller's write of the status changes the resourceVersion too.
  const follows = stored.generation
    ? stored.generation - 1 === version.generation
    : sent.resourceVersion === version.resourceVersion;
  return (
    follows &&
    equalJson(sent.labels ?? {}, stored.labels ?? {}) &&
    equalJson(sent.annotations ?? {}, stored.annotations ?? {})
  );
}

const contentOf = (patch: unknown): string =>
  JSON.stringify(patch, (key, value: unknown) => (key === 'resourceVersion' ? undefined : value));

function subjectOf(resource: Resource, object: KubernetesObject): LastWrite['subject'] {
  const own = { ...object.metadata, apiVersion: apiVersionOf(resource), kind: resource.kind };
  const { apiVersion, kind, name, uid } = controllerOf(object) ?? own;
  return { apiVersion, kind, namespace: own.namespace, name, uid };
}

/**
 * Returns a client that throws `BrakedError` for a write that a webhook or another controller keeps undoing. It lets pass
 * deletions, subresources, and the creation of pods, for which there is `PodBrake`.
 */
export function brakedClient(client: ApiClient, clock: Clock, report: ControllerContext['reportLoop']): ApiClient {
  const rewrites = new Brake<LastWrite>(clock, { maxPauseMs: maxRewritePauseMs, settleMs });
  const creates = new Brake<LastWrite>(clock, { maxPauseMs: maxCreatePauseMs, settleMs });

  async function write<T extends KubernetesObject>(
    resource: Resource<T>,
    target: ObjectMeta,
    verb: 'create' | 'update' | 'patch',
    send: () => Promise<T>,
    patch?: string,
  ): Promise<T> {
    const free = verb === 'create' ? freeCreates.get(resource.resource) : undefined;
    const brake = free === undefined ? rewrites : creates;
    const name = free === undefined ? target.name : controllerOf({ metadata: target })?.uid;
    const id = `${resource.resource}/${target.namespace}/${name}`;
    const loop = brake.loopOf(id);
    const waitMs = loop !== undefined && loop.setbacks >= (free ?? freeWrites) ? brake.takeTurn(loop) : 0;
    if (loop !== undefined && waitMs > 0) {
      const what = free === undefined ? `${resource.kind} ${name} is written` : `Its ${resource.kind}s are created`;
      const message = `${what} again and again, and so ever more slowly: look for a webhook or a controller that undoes this`;
      if (brake.isReportDue(loop)) report(loop.notes.subject, message);
      throw new BrakedError(message, waitMs);
    }
    const stored = await send();
    const { metadata = {} } = stored;
    const version = { resourceVersion: metadata.resourceVersion, generation: metadata.generation };
    // A patch that was undone is sent again as it was.
    const goesOn =
      loop !== undefined && (verb === 'update' ? isProgress(loop.notes, target, metadata) : patch !== loop.notes.patch);
    const { notes } = goesOn ? loop : brake.setback(id, { version, patch, subject: subjectOf(resource, stored) });
    Object.assign(notes, { version, patch });
    return stored;
  }

  return withOverrides(client, {
    create(resource, object, options) {
      const send = () => client.create(resource, object, options);
      return resource.resource === 'pods' ? send() : write(resource, object.metadata ?? {}, 'create', send);
    },
    update(resource, object, options) {
      const send = () => client.update(resource, object, options);
      return options?.subresource ? send() : write(resource, object.metadata ?? {}, 'update', send);
    },
    patch(resource, key, patch, options) {
      const send = () => client.patch(resource, key, patch, options);
      return options.subresource ? send() : write(resource, key, 'patch', send, contentOf(patch));
    },
  });
}
