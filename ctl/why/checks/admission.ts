import { type RefusalReason, refusalOf } from '../../../daemon/apimachinery/balsa/own-refusals.ts';
import { milliOf } from '../../../daemon/apimachinery/quantity.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { ResourceQuota } from '../../../daemon/apimachinery/types/core-v1.ts';
import {
  limitranges,
  mutatingwebhookconfigurations,
  namespaces,
  resourcequotas,
  serviceaccounts,
  services,
  validatingadmissionpolicies,
  validatingadmissionpolicybindings,
  validatingwebhookconfigurations,
} from '../../../daemon/apimachinery/types/resources.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { type Advice, adviceFor } from '../advice.ts';
import { type Case, type Cause, isFault, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { messagePatterns } from '../message-patterns.ts';
import { didYouMean, namesOf } from '../near-miss.ts';
import { createCommand } from '../remedies.ts';
import { type Found, findingsOf, type Walk } from '../walk.ts';
import { commandFor, editCommand, shortName, some } from '../words.ts';
import { changeTemplate } from './pod-owner.ts';

interface Refused {
  readonly owner: KubernetesObject;
  /** The groups of the row's pattern. */
  readonly parts: readonly string[];
  readonly walk: Walk;
}

const fault = (finding: Omit<Cause, 'id' | 'level'> & { id: Case }): Cause => ({ ...finding, ...rated(finding.id) });

const texts = messagePatterns.refusal;

const createAdvice: Advice = [
  [texts.noPriorityClass, 'create that PriorityClass, or remove priorityClassName'],
  [texts.noRuntimeClass, 'create that RuntimeClass, or remove runtimeClassName'],
  [texts.longName, 'create the workload again with a shorter name'],
  [texts.requestAboveLimit, "set a limit of at least the request: a LimitRange's default is lower"],
  [texts.nameTaken, 'delete the object that has this name, or rename the workload'],
  [/^/, 'remove the quoted obstacle; if it is a field of the pod template, change or remove that'],
];

const quiet = { quiet: true };

/** Null if no configuration has a webhook of this name. */
function configurationOf(name: string | undefined, facts: Facts) {
  const validating = facts.list(validatingwebhookconfigurations, quiet);
  const mutating = facts.list(mutatingwebhookconfigurations, quiet);
  if (validating === undefined || mutating === undefined) return undefined;
  return [...validating, ...mutating].find(({ webhooks }) => webhooks?.some((one) => one.name === name)) ?? null;
}

function webhookDown({ parts: [name = '', error = ''], walk: { facts, follow } }: Refused): Found {
  const configuration = configurationOf(name, facts) ?? undefined;
  const target = configuration?.webhooks?.find((webhook) => webhook.name === name)?.clientConfig.service;
  const service = target && facts.get(services, target.namespace, target.name);
  const gone = service === null ? [`its Service ${target?.namespace}/${target?.name} does not exist`] : [];
  return [
    fault({
      id: 'WebhookDown',
      summary: `the admission webhook ${name} does not answer, which blocks new pods`,
      evidence: [...gone, error],
      next: "bring the webhook's server back; only if it was uninstalled, delete its configuration",
      // Whether the webhook was uninstalled cannot be told from here, and its configuration may guard the cluster.
      command: configuration && commandFor(configuration, 'balsactl describe', shortName(configuration)),
    }),
    ...(service ? follow(service).filter(isFault) : []),
  ];
}

/** A refusal that a change of the pod template ends. The pattern's last group is the evidence. */
const ofTemplate =
  (id: Case, words: (first: string, namespace: string, facts: Facts) => [summary: string, next: string]) =>
  ({ owner, parts, walk }: Refused): Cause => {
    const [summary, next] = words(parts[0] ?? '', owner.metadata?.namespace ?? '', walk.facts);
    const evidence = id === 'PodSecurity' ? parts.at(-1)?.split(texts.betweenViolations) : parts.slice(-1);
    return fault({ id, summary, evidence, ...changeTemplate(owner, walk, next) });
  };

const deniedBy = (who: (first: string) => string) =>
  ofTemplate('AdmissionDenied', (first, namespace) => [
    `${who(first)} denies its pods`,
    `make the pod template meet the quoted rule, or exempt namespace ${namespace} from it`,
  ]);

/** The parts are the plugin's name and the message. */
const ownRefusals: Readonly<Record<RefusalReason, (refused: Refused) => Found>> = {
  StorageLimitReached: ({ parts }) =>
    fault({
      id: 'CreateFailed',
      summary: "the cluster's storage limit is reached, so it gets no more pods",
      evidence: parts.slice(1),
      next: 'make room as the message says',
      command: 'balsactl status',
    }),
  PluginFailed: ({ parts: [name, error = ''] }) =>
    fault({
      id: 'PluginFailed',
      summary: `the admission plugin ${name} fails, which blocks new pods`,
      evidence: [error],
      next: `correct the plugin's code, or delete its file from --plugin-dir (if no server has one: balsactl plugin remove ${name}); see where it fails`,
      command: 'balsactl plugin list',
    }),
  PluginDenied: deniedBy((name) => `the plugin ${name}`),
};

/** By the API's answer to the controller that tried to create a pod. */
const refusals: readonly (readonly [RegExp, (refused: Refused) => Found])[] = [
  [
    texts.quotaExceeded,
    ({ owner, parts: [name, figures = ''] }) =>
      fault({
        id: 'Quota',
        summary: `ResourceQuota ${name} does not allow another pod`,
        evidence: [figures],
        next: 'ask for less, stop other pods, or raise the quota',
        command: editCommand({ kind: 'ResourceQuota', metadata: { namespace: owner.metadata?.namespace, name } }),
      }),
  ],
  [
    texts.quotaNeedsResources,
    ofTemplate('Quota', (name) => [
      `ResourceQuota ${name} refuses pods that do not state their resources`,
      'set these in the pod template, or give the namespace a LimitRange with defaults',
    ]),
  ],
  [
    texts.limitRange,
    ofTemplate('LimitRange', (_, namespace, facts) => [
      `LimitRange ${some(namesOf(facts, limitranges, namespace)) || 'of the namespace'} refuses its pods`,
      "bring the pod template's resources within the range",
    ]),
  ],
  [
    texts.podSecurity,
    ofTemplate('PodSecurity', (level, namespace) => [
      `its pods violate the Pod Security level ${level} of namespace ${namespace}`,
      "change the pod template as listed, or the namespace's label pod-security.kubernetes.io/enforce",
    ]),
  ],
  [texts.webhookDown, webhookDown],
  [texts.denied, deniedBy((who) => who.replace(/["']/g, '').replace(/^[a-z]/, 'the $&'))],
  [
    texts.noServiceAccount,
    ({ owner, parts: [name = ''], walk }) => {
      const { facts } = walk;
      const namespace = owner.metadata?.namespace;
      const hint = didYouMean(name, namesOf(facts, serviceaccounts, namespace));
      const account = { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name } };
      return fault({
        id: 'MissingServiceAccount',
        missing: { kind: 'ServiceAccount', name },
        summary: `ServiceAccount ${name} does not exist${hint}`,
        ...(hint
          ? changeTemplate(owner, walk, 'correct serviceAccountName')
          : {
              next: 'correct serviceAccountName, or create it',
              command: createCommand(owner, account, 'kubectl create serviceaccount', name),
            }),
      });
    },
  ],
  [
    texts.any,
    ofTemplate('CreateFailed', (message) => [
      'the API refuses the objects that it creates',
      adviceFor(createAdvice, message)!,
    ]),
  ],
];

function fitsQuota({ status }: ResourceQuota, requested: string): boolean {
  return requested.split(',').every((entry) => {
    const [name = '', amount = ''] = entry.split('=');
    const hard = own(status?.hard, name);
    return hard === undefined || milliOf(own(status?.used, name)) + milliOf(amount) <= milliOf(hard);
  });
}

/** A controller backs off for minutes, so its last error can outlive the obstacle. Each row tells whether that is gone. */
const lifted: readonly (readonly [RegExp, (parts: readonly string[], namespace: string, facts: Facts) => unknown])[] = [
  [
    texts.quotaAndRequest,
    ([name = '', requested], namespace, facts) => {
      const quota = facts.get(resourcequotas, namespace, name, quiet);
      return quota === null || (quota && requested && fitsQuota(quota, requested));
    },
  ],
  [texts.limitRange, (_, namespace, facts) => facts.list(limitranges, { namespace, ...quiet })?.length === 0],
  [
    texts.podSecurity,
    ([levelAndVersion = ''], namespace, facts) => {
      const [level] = levelAndVersion.split(':');
      const labels = facts.get(namespaces, undefined, namespace, quiet)?.metadata.labels;
      const enforced = labels?.['pod-security.kubernetes.io/enforce'] ?? level;
      // The controller's next attempt shows whether the pods meet another level. A supposed cluster makes no attempt.
      return facts.isSupposed ? enforced === 'privileged' : enforced !== level;
    },
  ],
  [texts.webhook, ([name], _, facts) => configurationOf(name, facts) === null],
  [
    texts.policyAndBinding,
    ([policy = '', binding = ''], _, facts) =>
      facts.get(validatingadmissionpolicies, undefined, policy, quiet) === null ||
      facts.get(validatingadmissionpolicybindings, undefined, binding, quiet) === null,
  ],
  [
    texts.noServiceAccount,
    // A new namespace gets its default ServiceAccount in a moment.
    ([name = ''], namespace, facts) => name === 'default' || facts.get(serviceaccounts, namespace, name, quiet),
  ],
];

/** Explains the message with which the API refused a controller. */
export function explainRefusal(owner: KubernetesObject, message: string, walk: Walk): readonly Cause[] {
  const event = walk.facts.events(owner).find((one) => one.reason === 'FailedCreate' && one.message?.endsWith(message));
  const { reason = '', field = '', message: words = '' } = refusalOf(event) ?? {};
  const explainOwn = own(ownRefusals, reason);
  if (explainOwn) return findingsOf(explainOwn({ owner, parts: [field, words], walk }));

  const [obstacle, isGone] = lifted.find(([row]) => row.test(message)) ?? [];
  if (isGone?.(obstacle!.exec(message)!.slice(1), owner.metadata?.namespace ?? '', walk.facts)) {
    const summary = 'its pods are no longer refused, and its controller will try again';
    return [{ ...rated('CreateFailed/lifted'), summary, evidence: [`the last attempt: ${message}`] }];
  }
  const [pattern, explain] = refusals.find(([row]) => row.test(message))!;
  return findingsOf(explain({ owner, parts: pattern.exec(message)!.slice(1), walk }));
}

/** Explains a controller's last attempt to create a pod, if that failed. */
export function checkLastCreate(owner: KubernetesObject, walk: Walk): readonly Cause[] {
  const attempts = walk.facts.events(owner).filter(({ reason }) => /^(Failed|Successful)Create$/.test(reason ?? ''));
  // Times are whole seconds, and a batch of pods may be accepted in part.
  const failure = attempts.find(
    ({ reason, lastTimestamp }) => reason === 'FailedCreate' && lastTimestamp === attempts[0]?.lastTimestamp,
  );
  return failure ? explainRefusal(owner, failure.message ?? '', walk) : [];
}
