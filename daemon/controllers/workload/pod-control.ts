import { isApiError } from '../../apimachinery/api-error.ts';
import { refusalDetails } from '../../apimachinery/balsa/own-refusals.ts';
import { successorAnnotation } from '../../apimachinery/balsa/successors.ts';
import { copyJson } from '../../apimachinery/json-value.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { makeControllerReference } from '../../apimachinery/owner-reference.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { Pod, PodTemplateSpec } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import { isNamespaceTerminating } from '../../client/namespace-errors.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { ControllerContext } from '../controller-context.ts';
import { objectKey } from '../object-key.ts';
import type { Expectations } from './expectations.ts';

/** A pod's name may have 253 characters; generateName adds five. */
const maxGenerateNameBase = 253 - 5;

/** The pod a workload's template describes, owned by `owner`, named by the API. */
export function podFromTemplate(template: PodTemplateSpec, owner: KubernetesObject, ownerResource: Resource): Pod {
  const { labels, annotations, finalizers } = template.metadata ?? {};
  // Only a controller holds a pod. A template that was copied from a held pod must not.
  const { [successorAnnotation]: _, ...ownAnnotations } = annotations ?? {};
  const { namespace, name = '' } = owner.metadata ?? {};
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      ...(namespace === undefined ? {} : { namespace }),
      generateName: name.length + 1 > maxGenerateNameBase ? name : `${name}-`,
      labels: { ...labels },
      ...(annotations === undefined ? {} : { annotations: ownAnnotations }),
      ...(finalizers === undefined ? {} : { finalizers: [...finalizers] }),
      ownerReferences: [makeControllerReference(ownerResource, owner)],
    },
    spec: copyJson(template.spec ?? { containers: [] }),
  };
}

/** Creates and deletes pods for an owner, with the events that `kubectl describe` shows on it. */
export class PodControl {
  readonly #context: ControllerContext;
  readonly #ownerResource: Resource;

  constructor(context: ControllerContext, ownerResource: Resource) {
    this.#context = context;
    this.#ownerResource = ownerResource;
  }

  async create(owner: KubernetesObject, pod: Pod): Promise<Pod> {
    if (Object.keys(pod.metadata.labels ?? {}).length === 0) throw new Error('unable to create pods, no labels');
    try {
      const created = await this.#context.client.create(pods, pod);
      this.#event(owner, 'Normal', 'SuccessfulCreate', `Created pod: ${created.metadata.name}`);
      return created;
    } catch (error) {
      if (!isNamespaceTerminating(error)) {
        const message = `Error creating: ${errorMessage(error)}`;
        this.#context.event(this.#ownerResource, owner, 'Warning', 'FailedCreate', message, refusalDetails(error));
      }
      throw error;
    }
  }

  /** A pod that is not there any more throws its `NotFound`: its deletion will never be observed. */
  async delete(owner: KubernetesObject, pod: Pod): Promise<void> {
    const { name = '', uid } = pod.metadata;
    try {
      await this.#context.client.delete(pods, objectKey(pod), uid === undefined ? {} : { preconditions: { uid } });
      this.#event(owner, 'Normal', 'SuccessfulDelete', `Deleted pod: ${name}`);
    } catch (error) {
      if (!isApiError(error, 'NotFound')) {
        this.#event(owner, 'Warning', 'FailedDelete', `Error deleting: ${errorMessage(error)}`);
      }
      throw error;
    }
  }

  /** Deletes pods whose deletion the owner expects, and stops expecting those that fail. Returns the first error. */
  async deleteExpected(owner: KubernetesObject, doomed: readonly Pod[], expectations: Expectations): Promise<unknown> {
    const outcomes = await Promise.allSettled(
      doomed.map(async (pod) => {
        try {
          await this.delete(owner, pod);
        } catch (error) {
          expectations.deletionObserved(keyOf(owner), keyOf(pod));
          if (!isApiError(error, 'NotFound')) throw error;
        }
      }),
    );
    return outcomes.find((outcome) => outcome.status === 'rejected')?.reason;
  }

  #event(owner: KubernetesObject, type: 'Normal' | 'Warning', reason: string, message: string): void {
    this.#context.event(this.#ownerResource, owner, type, reason, message);
  }
}
