// A webhook that guards its own namespace, or volumes, would keep the control plane from starting
// the webhook's pods. So it gets the match condition `balsa.io/import`, which lets the control
// plane pass, until its Service has an endpoint.

import { isPodTerminal } from '../../../daemon/apimachinery/conditions.ts';
import { labelSelectorMatcher, matchLabels } from '../../../daemon/apimachinery/label-selector.ts';
import { keyOf } from '../../../daemon/apimachinery/object-key.ts';
import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { Resource } from '../../../daemon/apimachinery/resource.ts';
import type {
  ValidatingWebhook,
  ValidatingWebhookConfiguration,
} from '../../../daemon/apimachinery/types/admissionregistration-v1.ts';
import type { EndpointSlice } from '../../../daemon/apimachinery/types/discovery-v1.ts';
import {
  endpointslices,
  mutatingwebhookconfigurations,
  namespaces,
  pods,
  services,
  validatingwebhookconfigurations,
} from '../../../daemon/apimachinery/types/resources.ts';
import { pollUntil } from '../../../daemon/lib/retry.ts';
import { grpcStatus } from '../../../daemon/transport/grpc/status.ts';
import { retrying } from '../../client/outage.ts';
import { showLine } from '../../output/progress.ts';
import { plannedOf, type TypedObject } from './plan.ts';
import type { Target } from './target.ts';

const exemptionName = 'balsa.io/import';
const configurationTypes = [mutatingwebhookconfigurations, validatingwebhookconfigurations];
const pollMs = 1000;

/** The API writes that are needed before an imported pod becomes an endpoint of its Service, as `<group>/<resource>/<subresource>`. */
const startWrites = [
  '/pods/binding',
  '/pods/status',
  '/serviceaccounts/token',
  '/configmaps/',
  '/persistentvolumes/',
  '/persistentvolumeclaims/',
  'discovery.k8s.io/endpointslices/',
];

const serviceKeyOf = ({ clientConfig: { service } }: ValidatingWebhook): string =>
  `${service?.namespace}/${service?.name}`;

function sees({ rules = [] }: ValidatingWebhook, write: string): boolean {
  const [group = '', resource = '', subresource = ''] = write.split('/');
  const covers = (pattern: string | undefined, value: string): boolean => pattern === '*' || (pattern ?? '') === value;
  return rules.some(
    ({ apiGroups = [], operations = [], resources = [] }) =>
      operations.some((operation) => ['*', 'CREATE', 'UPDATE'].includes(operation)) &&
      apiGroups.some((pattern) => covers(pattern, group)) &&
      resources.map((one) => one.split('/')).some(([name, sub]) => covers(name, resource) && covers(sub, subresource)),
  );
}

/** True for the requests that the webhook still gets. */
function exemption(inNamespaces: readonly string[]): string {
  const isControlPlane =
    "request.userInfo.username.matches('^system:(node:|apiserver$|kube-scheduler$|serviceaccount:kube-system:)')";
  const isInScope = `(!has(request.namespace) || request.namespace in ${JSON.stringify(['', 'kube-node-lease', ...inNamespaces])})`;
  const copiesVolume =
    "request.resource.resource.startsWith('persistentvolume') && 'system:masters' in request.userInfo.groups";
  return `!((${isControlPlane} && ${isInScope}) || (${copiesVolume}))`;
}

/** Adds the exemption, in place, to each webhook that could keep a webhook's pods from starting or a volume from being filled. */
export function exemptStartOfWebhooks(planned: readonly TypedObject[]): void {
  const webhooks = configurationTypes
    .flatMap((type) => plannedOf(planned, type as Resource<ValidatingWebhookConfiguration>))
    .flatMap((configuration) => configuration.webhooks ?? [])
    .filter(({ failurePolicy, clientConfig }) => failurePolicy !== 'Ignore' && clientConfig.service !== undefined);
  const homes = [...new Set(webhooks.map(({ clientConfig }) => clientConfig.service!.namespace))];
  const homeLabels = plannedOf(planned, namespaces)
    .filter(({ metadata }) => homes.includes(metadata.name ?? ''))
    .map(({ metadata }) => metadata.labels);
  // A DaemonSet's pod is for a node that may not be here.
  const stored = plannedOf(planned, pods).filter(
    (pod) => !isPodTerminal(pod) && controllerOf(pod)?.kind !== 'DaemonSet',
  );
  const hasPod = (webhook: ValidatingWebhook): boolean => {
    const service = plannedOf(planned, services).find((one) => keyOf(one) === serviceKeyOf(webhook));
    const selector = matchLabels(service?.spec.selector);
    return stored.some(
      ({ metadata }) => metadata.namespace === service?.metadata.namespace && selector.matches(metadata.labels),
    );
  };
  const writes = webhooks.every(hasPod) ? startWrites : [...startWrites, '/pods/'];
  for (const webhook of webhooks) {
    const selector = labelSelectorMatcher(webhook.namespaceSelector ?? {});
    const guardsHome = homeLabels.some((labels) => selector.matches(labels));
    if (!(guardsHome ? writes : ['/persistentvolumes/']).some((write) => sees(webhook, write))) continue;
    const others = webhook.matchConditions?.filter(({ name }) => name !== exemptionName) ?? [];
    webhook.matchConditions = [...others, { name: exemptionName, expression: exemption(homes) }];
  }
}

const isExempting = ({ matchConditions = [] }: ValidatingWebhook): boolean =>
  matchConditions.some(({ name }) => name === exemptionName);

async function readyServices(target: Target): Promise<Set<string>> {
  const slices = await target.list<EndpointSlice>(endpointslices);
  const ready = slices.filter(({ endpoints }) => endpoints?.some(({ conditions }) => conditions?.ready !== false));
  return new Set(
    ready.map(({ metadata }) => `${metadata.namespace}/${metadata.labels?.['kubernetes.io/service-name']}`),
  );
}

/** Returns the Services that are still waited for. */
async function endExemptionsOfReady(target: Target): Promise<string[]> {
  const waiting = new Set<string>();
  for (const type of configurationTypes) {
    const all = await target.list<ValidatingWebhookConfiguration>(type);
    const exempting = all.filter(({ webhooks = [] }) => webhooks.some(isExempting));
    const ready = exempting.length > 0 ? await readyServices(target) : new Set();
    for (const configuration of exempting) {
      const old = configuration.webhooks ?? [];
      const webhooks = old.map((webhook) => {
        if (!isExempting(webhook) || !ready.has(serviceKeyOf(webhook))) return webhook;
        return { ...webhook, matchConditions: webhook.matchConditions?.filter(({ name }) => name !== exemptionName) };
      });
      for (const webhook of webhooks.filter(isExempting)) waiting.add(serviceKeyOf(webhook));
      const metadata = { resourceVersion: configuration.metadata.resourceVersion };
      if (webhooks.some((webhook, index) => webhook !== old[index]))
        await target.patch(type, configuration, { metadata, webhooks });
    }
  }
  return [...waiting];
}

/** Removes each exemption once its webhook has a ready endpoint. Returns the Services that have got none within the time. */
export async function endExemptions(target: Target, timeoutMs: number): Promise<string[]> {
  const left = await pollUntil(() => retrying(() => endExemptionsOfReady(target), grpcStatus.aborted), {
    intervalMs: pollMs,
    timeoutMs,
    isDone: (waiting) => waiting.length === 0,
    onPending: (waiting) => showLine(`waiting for the webhooks of ${waiting.join(', ')}`),
  });
  showLine('');
  return left;
}
