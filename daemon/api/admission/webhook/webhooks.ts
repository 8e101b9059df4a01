import { ApiError } from '../../../apimachinery/api-error.ts';
import { DecodeError } from '../../../apimachinery/codec/decode.ts';
import { copyJson, equalJson, jsonKind } from '../../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../../apimachinery/resource.ts';
import type {
  MatchCondition,
  MutatingWebhook,
  MutatingWebhookConfiguration,
  ValidatingWebhook,
  ValidatingWebhookConfiguration,
} from '../../../apimachinery/types/admissionregistration-v1.ts';
import type { Status } from '../../../apimachinery/types/meta-v1.ts';
import { plainNumbers } from '../../../apimachinery/written-numbers.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { parseJson } from '../../http/body.ts';
import { applyJsonPatch } from '../../patch/json-patch.ts';
import type { Registry } from '../../registry/registry.ts';
import type { ResourceDescriptor } from '../../resources/resource-descriptor.ts';
import { forbidden, internalError, unexplained } from '../../status-errors.ts';
import type { AdmissionPlugin, AdmissionRequest, ObjectKind } from '../admission.ts';
import { type AdmissionStep, countFailOpen, observeWebhook } from '../metrics.ts';
import { objectView } from '../object-view.ts';
import { matchConditionsHold, PolicyEvaluationError } from '../policy/evaluation.ts';
import type { AdmissionVariables } from '../policy/variables.ts';
import { type ReviewResponse, readResponse, reviewRequest } from './admission-review.ts';
import { matchRequest } from './matching.ts';
import { WebhookCallError, type WebhookClient } from './webhook-client.ts';

type AnyWebhook = ValidatingWebhook & Pick<MutatingWebhook, 'reinvocationPolicy'>;

const group = 'admissionregistration.k8s.io';

/** A webhook, and where it stands among those of all configurations. */
interface Placed {
  readonly webhook: AnyWebhook;
  readonly configuration: string;
  readonly index: number;
}

/** The webhooks of all configurations, in the order in which they are called. */
function webhooksOf(registry: Registry, resource: string): readonly Placed[] {
  const configurations = registry.hub.cacheOf(registry.require(group, 'v1', resource)).list('');
  let index = 0;
  return configurations.flatMap(({ object, name }) => {
    const { webhooks = [] } = object as MutatingWebhookConfiguration | ValidatingWebhookConfiguration;
    return webhooks.map((webhook) => ({ webhook, configuration: name, index: index++ }));
  });
}

/** The key of a webhook call's audit annotation. `round` is 1 for a reinvocation. */
const annotationKey = (what: string, round: number, index: number): string =>
  `${what}.webhook.admission.k8s.io/round_${round}_index_${index}`;

/** A refusal in the words of the webhook, with a code that is one of a failure. */
function denied(name: string, result: Status | undefined): ApiError {
  const by = `admission webhook ${JSON.stringify(name)} denied the request`;
  const code = result?.code ?? 0;
  const message = result?.message
    ? `${by}: ${result.message}`
    : result?.reason
      ? `${by}: ${result.reason}`
      : `${by} without explanation`;
  return new ApiError({
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Failure',
    message,
    ...(result?.reason === undefined ? {} : { reason: result.reason }),
    ...(result?.details === undefined ? {} : { details: result.details }),
    code: Math.max(code, 400),
  });
}

/** The time that webhooks take is not this server's own. */
async function noteWait<T>({ notes }: AdmissionRequest, answer: Promise<T>): Promise<T> {
  const started = performance.now();
  try {
    return await answer;
  } finally {
    notes?.waited(performance.now() - started);
  }
}

/** Calls the webhooks that a request is for, and does what they answer. */
export class Webhooks {
  readonly #registry: () => Registry;
  readonly #client: () => WebhookClient;
  readonly #variables: () => AdmissionVariables;
  readonly #logger: Logger;
  /** False while the server makes what it cannot do without: that must not wait for webhooks it may itself bring up. */
  enabled = false;

  constructor(
    registry: () => Registry,
    client: () => WebhookClient,
    variables: () => AdmissionVariables,
    logger: Logger,
  ) {
    this.#registry = registry;
    this.#client = client;
    this.#variables = variables;
    this.#logger = logger;
  }

  /** For each request in flight, the object as each webhook with reinvocation left it. */
  readonly #left = new WeakMap<AdmissionRequest, Map<Placed, unknown>>();

  readonly mutating: AdmissionPlugin = {
    name: 'MutatingAdmissionWebhook',
    operations: ['CREATE', 'UPDATE', 'DELETE', 'CONNECT'],
    seesAll: true,
    admit: (request, again) => this.#mutate(request, again),
  };

  readonly validating: AdmissionPlugin = {
    name: 'ValidatingAdmissionWebhook',
    operations: ['CREATE', 'UPDATE', 'DELETE', 'CONNECT'],
    seesAll: true,
    validate: (request) => this.#validate(request),
  };

  #mutate(request: AdmissionRequest, again: boolean): unknown {
    const webhooks = webhooksOf(this.#registry(), 'mutatingwebhookconfigurations');
    if (!this.enabled || webhooks.length === 0) return undefined;
    return noteWait<unknown>(request, again ? this.#mutateAgain(request) : this.#mutateBy(webhooks, request));
  }

  /** True when one of them has changed the object. */
  async #mutateBy(webhooks: readonly Placed[], request: AdmissionRequest): Promise<boolean> {
    const left = new Map<Placed, unknown>();
    let isChanged = false;
    for (const placed of webhooks) {
      const hasChanged = await this.#mutateOnce(placed, 0, request);
      if (hasChanged === undefined) continue;
      isChanged ||= hasChanged;
      if (placed.webhook.reinvocationPolicy === 'IfNeeded') left.set(placed, copyJson(request.object));
    }
    if (left.size > 0) this.#left.set(request, left);
    return isChanged;
  }

  /** Reinvokes, once, each webhook that asks for it, if the object has changed since that webhook's call. */
  async #mutateAgain(request: AdmissionRequest): Promise<void> {
    for (const [placed, object] of this.#left.get(request) ?? []) {
      if (!equalJson(object, request.object)) await this.#mutateOnce(placed, 1, request);
    }
  }

  /** Whether the webhook has changed the object; undefined when it was not asked. */
  async #mutateOnce(placed: Placed, round: number, request: AdmissionRequest): Promise<boolean | undefined> {
    const { webhook, configuration, index } = placed;
    const shown = await this.#wanted(webhook, request);
    if (shown === undefined) return undefined;
    const note = (what: 'mutation' | 'patch', told: object) => {
      const text = JSON.stringify({ configuration, webhook: webhook.name, ...told });
      request.notes?.annotate(annotationKey(what, round, index), text, what === 'patch');
    };
    let mutated = false;
    await this.#withPolicy(webhook, 'admit', request, annotationKey('failed-open.mutation', round, index), async () => {
      const response = await this.#call(webhook, request, shown);
      this.#take(webhook, response, request);
      if (!response.allowed) throw denied(webhook.name, response.status);
      if (!response.patch || request.object === undefined || request.operation === 'CONNECT') return;
      const patch = operationsOf(webhook, response);
      if (patch.length === 0) return;
      const before = copyJson(request.object);
      this.#applyPatch(webhook, request, shown, copyJson(patch));
      mutated = !equalJson(before, request.object);
      note('patch', { patch, patchType: response.patchType });
    }).finally(() => note('mutation', { mutated }));
    return mutated;
  }

  #applyPatch(webhook: AnyWebhook, request: AdmissionRequest, shown: ResourceDescriptor, operations: unknown[]): void {
    const view = objectView(request, shown);
    try {
      const patched = applyJsonPatch(view.show(request.object), operations);
      refuseOtherKind(view.kind, patched);
      view.take(patched);
    } catch (error) {
      if (error instanceof OtherKind) throw unexplained(error.message);
      throw internalError(
        error instanceof DecodeError
          ? error.message
          : `failed to apply JSON patch of webhook ${JSON.stringify(webhook.name)}: ${errorMessage(error)}`,
      );
    }
  }

  #validate(request: AdmissionRequest): void | Promise<void> {
    const webhooks = webhooksOf(this.#registry(), 'validatingwebhookconfigurations');
    if (this.enabled && webhooks.length > 0) return noteWait(request, this.#validateBy(webhooks, request));
  }

  /** All are asked at once; the first in order that refuses is heard. */
  async #validateBy(webhooks: readonly Placed[], request: AdmissionRequest): Promise<void> {
    let asked = 0;
    const answers = await Promise.allSettled(
      webhooks.map(async ({ webhook }) => {
        const shown = await this.#wanted(webhook, request);
        if (shown === undefined) return;
        const failedOpen = annotationKey('failed-open.validating', 0, asked++);
        await this.#withPolicy(webhook, 'validate', request, failedOpen, async () => {
          const response = await this.#call(webhook, request, shown);
          this.#take(webhook, response, request);
          if (!response.allowed) throw denied(webhook.name, response.status);
        });
      }),
    );
    const refused = answers.find((answer) => answer.status === 'rejected');
    if (refused !== undefined) throw refused.reason;
  }

  /** The row in whose version the webhook wants to see the request. */
  async #wanted(webhook: AnyWebhook, request: AdmissionRequest): Promise<ResourceDescriptor | undefined> {
    const { rules = [], namespaceSelector, objectSelector, matchPolicy } = webhook;
    const shown = matchRequest(this.#registry(), { rules, namespaceSelector, objectSelector, matchPolicy }, request);
    if (shown === undefined) return undefined;
    const conditions: readonly MatchCondition[] = webhook.matchConditions ?? [];
    if (conditions.length === 0) return shown;
    try {
      return matchConditionsHold(conditions, this.#variables().of(request, shown)) ? shown : undefined;
    } catch (error) {
      if (!(error instanceof PolicyEvaluationError)) throw error;
      if (webhook.failurePolicy === 'Ignore') return undefined;
      throw forbidden(request.row.handle, request.name, error.message);
    }
  }

  /** A call that fails counts as the webhook's failure policy says. `failedOpen`: under which key it is noted that one was passed over. */
  async #withPolicy(
    webhook: AnyWebhook,
    type: AdmissionStep,
    { operation, notes }: AdmissionRequest,
    failedOpen: string,
    call: () => Promise<void>,
  ): Promise<void> {
    const { name } = webhook;
    const started = performance.now();
    const observe = (code: number, isFailure: boolean) =>
      observeWebhook(name, type, operation, { code, started, isFailure });
    try {
      await call();
      observe(200, false);
    } catch (error) {
      if (!(error instanceof FailedCall)) {
        observe(error instanceof ApiError ? (error.status.code ?? 500) : 500, false);
        throw error;
      }
      if (webhook.failurePolicy === 'Ignore') {
        observe(200, true);
        countFailOpen(name, type);
        notes?.annotate(failedOpen, name);
        this.#logger.warn({ webhook: name, err: error.message }, 'failed calling webhook, failing open');
        return;
      }
      observe(500, true);
      throw internalError(error.message);
    }
  }

  /** Takes the warnings and audit annotations from a webhook's response. */
  #take({ name }: AnyWebhook, response: ReviewResponse, request: AdmissionRequest): void {
    // No header could carry the others.
    for (const warning of response.warnings ?? []) if (/^\P{Cc}+$/u.test(warning)) request.warn(warning);
    for (const [key, value] of Object.entries(response.auditAnnotations ?? {})) {
      request.notes?.annotate(`${name}/${key}`, value);
    }
  }

  async #call(webhook: AnyWebhook, request: AdmissionRequest, shown: ResourceDescriptor): Promise<ReviewResponse> {
    const version = webhook.admissionReviewVersions.find((one) => one === 'v1' || one === 'v1beta1') ?? 'v1';
    const review = reviewRequest(request, shown);
    const body = { kind: 'AdmissionReview', apiVersion: `admission.k8s.io/${version}`, request: review };
    const timeoutMs = (webhook.timeoutSeconds ?? 10) * 1000;
    const failed = (why: string) => new FailedCall(`failed calling webhook ${JSON.stringify(webhook.name)}: ${why}`);
    let answer: unknown;
    try {
      answer = await this.#client().post(webhook.clientConfig, body, timeoutMs);
    } catch (error) {
      if (error instanceof WebhookCallError) throw failed(`failed to call webhook: ${error.message}`);
      throw error;
    }
    try {
      // Mutating webhooks, and only they, have a policy for being called again.
      return readResponse(answer, review.uid, version, 'reinvocationPolicy' in webhook);
    } catch (error) {
      throw failed(`received invalid webhook response: ${errorMessage(error)}`);
    }
  }
}

/** The patch of an answer. One that cannot be read is a failure of the call, which a failure policy may ignore. */
function operationsOf({ name }: AnyWebhook, { patch = '', patchType }: ReviewResponse): unknown[] {
  const failed = (why: string) => new FailedCall(`failed calling webhook ${JSON.stringify(name)}: ${why}`);
  if (patchType !== 'JSONPatch') throw failed(`unsupported patch type ${JSON.stringify(patchType)}`);
  const undecodable = (why: string) => failed(`received undecodable patch in webhook response: ${why}`);
  const operations = plainNumbers(parseJson(Buffer.from(String(patch), 'base64').toString(), undecodable)) ?? [];
  if (Array.isArray(operations)) return operations;
  throw undecodable(`json: cannot unmarshal ${jsonKind(operations)} into Go value of type jsonpatch.Patch`);
}

class OtherKind extends Error {}

function refuseOtherKind({ group, version, kind }: ObjectKind, patched: unknown): void {
  const made = (patched as KubernetesObject | null)?.kind;
  if (!made || made === kind) return;
  throw new OtherKind(
    `converting (${version}.${made}) to (${group.split('.')[0] || 'core'}.${kind}): unknown conversion`,
  );
}

/** A webhook could not be asked, or answered nonsense. */
class FailedCall extends Error {
  override readonly name = 'FailedCall';
}
