import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import {
  limitranges,
  mutatingwebhookconfigurations,
  serviceaccounts,
  services,
  validatingwebhookconfigurations,
} from '../../../daemon/apimachinery/types/resources.ts';
import { type Finding, isFault } from '../explanation.ts';
import { didYouMean, namesOf } from '../near-miss.ts';
import { type Found, findingsOf, type Walk } from '../walk.ts';
import { commandFor, shortName, some } from '../words.ts';
import { editTemplate } from './pod-owner.ts';

interface Refused {
  readonly owner: KubernetesObject;
  /** The groups of the row's pattern. */
  readonly parts: readonly string[];
  readonly walk: Walk;
}

const fault = (finding: Omit<Finding, 'severity'>): Finding => ({ ...finding, severity: 'fault' });

function webhookDown({ parts: [name = '', error = ''], walk: { facts, follow } }: Refused): Found {
  const configuration = [
    ...(facts.list(validatingwebhookconfigurations, { quiet: true }) ?? []),
    ...(facts.list(mutatingwebhookconfigurations, { quiet: true }) ?? []),
  ].find(({ webhooks }) => webhooks?.some((webhook) => webhook.name === name));
  const target = configuration?.webhooks?.find((webhook) => webhook.name === name)?.clientConfig.service;
  const service = target && facts.get(services, target.namespace, target.name);
  const gone = service === null ? [`its Service ${target?.namespace}/${target?.name} does not exist`] : [];
  return [
    fault({
      id: 'WebhookDown',
      summary: `the admission webhook ${name} does not answer, which blocks new pods`,
      evidence: [...gone, error.replace(/^failed to call webhook: /, '')],
      next: "bring the webhook's server back; if it was uninstalled, delete its configuration",
      command:
        configuration &&
        commandFor(
          configuration,
          'balsactl describe',
          `${configuration.kind?.toLowerCase()}/${configuration.metadata.name}`,
        ),
    }),
    ...(service ? follow(service).filter(isFault) : []),
  ];
}

/** By the API's answer to the controller that tried to create a pod. */
const refusals: readonly (readonly [RegExp, (refused: Refused) => Found])[] = [
  [
    /exceeded quota: ([^,]+), (.*)/s,
    ({ owner, parts: [name, figures = ''] }) =>
      fault({
        id: 'Quota',
        summary: `ResourceQuota ${name} has no room for another pod`,
        evidence: [figures],
        next: 'ask for less, stop other pods, or raise the quota',
        command: commandFor(owner, 'balsactl edit', `resourcequota/${name}`),
      }),
  ],
  [
    /failed quota: ([^:]+): (.*)/s,
    ({ owner, parts: [name, missing = ''], walk }) =>
      fault({
        id: 'Quota',
        summary: `ResourceQuota ${name} refuses pods that do not state their resources`,
        evidence: [missing],
        next: 'set these in the pod template, or give the namespace a LimitRange with defaults',
        command: editTemplate(owner, walk),
      }),
  ],
  [
    /((?:(?:minimum|maximum) \S+ usage|\S+ max limit to request ratio) per .*?)\]?$/s,
    ({ owner, parts: [rule = ''], walk }) =>
      fault({
        id: 'LimitRange',
        summary: `LimitRange ${some(namesOf(walk.facts, limitranges, owner.metadata?.namespace)) || 'of the namespace'} refuses its pods`,
        evidence: [rule],
        next: "bring the pod template's resources within the range",
        command: editTemplate(owner, walk),
      }),
  ],
  [
    /violates PodSecurity "([^"]+)": (.*)/s,
    ({ owner, parts: [level, violations = ''], walk }) =>
      fault({
        id: 'PodSecurity',
        summary: `its pods violate the Pod Security level ${level} of namespace ${owner.metadata?.namespace}`,
        evidence: violations.split(/(?<=\)), /),
        next: "change the pod template as listed, or the namespace's label pod-security.kubernetes.io/enforce",
        command: editTemplate(owner, walk),
      }),
  ],
  [/failed calling webhook "([^"]+)": (.*)/s, webhookDown],
  [
    /(admission (?:webhook|plug-?in) "[^"]+"|\w*[pP]olicy '[^']+').*? denied (?:the )?request:? ?(.*)/s,
    ({ owner, parts: [who = '', message = ''], walk }) =>
      fault({
        id: 'AdmissionDenied',
        summary: `${who.replace(/["']/g, '').replace(/^[a-z]/, 'the $&')} denies its pods`,
        evidence: [message],
        next: 'change the pod template as the message asks',
        command: editTemplate(owner, walk),
      }),
  ],
  [
    /serviceaccount "([^"]+)" not found/,
    ({ owner, parts: [name = ''], walk: { facts } }) => {
      const namespace = owner.metadata?.namespace;
      if (name === 'default' || facts.get(serviceaccounts, namespace, name, { quiet: true }))
        return { id: 'RollingOut', severity: 'waiting', summary: `it will try again with ServiceAccount ${name}` };
      return fault({
        id: 'MissingServiceAccount',
        summary: `ServiceAccount ${name} does not exist${didYouMean(name, namesOf(facts, serviceaccounts, namespace))}`,
        next: 'correct serviceAccountName, or create it',
        command: commandFor(owner, 'kubectl create serviceaccount', name),
      });
    },
  ],
  [
    /^(?:Error creating(?: job)?: )?(?:pods? "[^"]*" is forbidden: )?(.*)/s,
    ({ owner, parts: [message = ''], walk }) =>
      fault({
        id: 'CreateFailed',
        summary: `the API refuses what ${shortName(owner)} creates`,
        evidence: [message],
        next: 'correct what the message names',
        command: editTemplate(owner, walk),
      }),
  ],
];

/** Explains the message with which the API refused a controller. */
export function explainRefusal(owner: KubernetesObject, message: string, walk: Walk): readonly Finding[] {
  const [pattern, explain] = refusals.find(([row]) => row.test(message))!;
  return findingsOf(explain({ owner, parts: pattern.exec(message)!.slice(1), walk }));
}

/** For a controller that lacks pods: its last attempt to create one, if that failed. */
export function checkLastCreate(owner: KubernetesObject, walk: Walk): readonly Finding[] {
  const attempts = walk.facts.events(owner).filter(({ reason }) => /^(Failed|Successful)Create$/.test(reason ?? ''));
  // Times are whole seconds, and a batch of pods may be accepted in part.
  const failure = attempts.find(
    ({ reason, lastTimestamp }) => reason === 'FailedCreate' && lastTimestamp === attempts[0]?.lastTimestamp,
  );
  return failure ? explainRefusal(owner, failure.message ?? '', walk) : [];
}
