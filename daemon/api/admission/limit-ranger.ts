import { type Quantity, tryParseQuantity, zeroQuantity } from '../../apimachinery/quantity.ts';
import { specAmounts, type Usage } from '../../apimachinery/quota-usage.ts';
import type {
  Container,
  LimitRange,
  LimitRangeItem,
  PersistentVolumeClaim,
  Pod,
} from '../../apimachinery/types/core-v1.ts';
import { limitranges } from '../../apimachinery/types/resources.ts';
import type { Registry } from '../registry/registry.ts';
import type { AdmissionPlugin, AdmissionRequest } from './admission.ts';
import { refusal } from './admission.ts';

/** The resource requests and limits that a LimitRange checks. */
interface Amounts {
  readonly requests: Usage;
  readonly limits: Usage;
}

/** The limit ranges of a namespace: what containers get that ask for nothing, and what they may ask for. */
export function limitRanger(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'LimitRanger',
    operations: ['CREATE', 'UPDATE'],
    resources: ['pods', 'persistentvolumeclaims'],
    admit(request) {
      if (request.row.handle.resource !== 'pods' || !isLimited(request)) return;
      for (const range of registry().allCached(limitranges, request.namespace))
        applyDefaults(request.object as Pod, range);
    },
    validate(request) {
      if (!isLimited(request)) return;
      const { object, old } = request;
      for (const range of registry().allCached(limitranges, request.namespace)) {
        const problems =
          request.row.handle.resource === 'pods'
            ? podProblems(range, object as Pod, old as Pod | undefined)
            : claimProblems(range, object as PersistentVolumeClaim, old as PersistentVolumeClaim | undefined);
        if (problems.length > 0) throw outOfRange(request, problems);
      }
    },
  };
}

/** A pod's resources change by its `resize` subresource alone. */
function isLimited({ row, operation, subresource }: AdmissionRequest): boolean {
  if (row.handle.resource === 'pods' && operation === 'UPDATE') return subresource === 'resize';
  return subresource === '';
}

function outOfRange(request: AdmissionRequest, problems: readonly string[]): Error {
  const texts = [...new Set(problems)];
  const text = texts.length === 1 ? texts[0]! : `[${texts.join(', ')}]`;
  return refusal(request, text);
}

function itemsOf(range: LimitRange, type: string): LimitRangeItem[] {
  return (range.spec?.limits ?? []).filter((item) => item.type === type);
}

function applyDefaults(pod: Pod, range: LimitRange): void {
  const items = itemsOf(range, 'Container');
  const defaults = {
    limits: Object.assign({}, ...items.map((item) => item.default)) as Record<string, string>,
    requests: Object.assign({}, ...items.map((item) => item.defaultRequest)) as Record<string, string>,
  };
  const set: string[] = [];
  for (const kind of ['containers', 'initContainers'] as const) {
    for (const container of pod.spec?.[kind] ?? []) {
      const role = kind === 'containers' ? 'container' : 'init container';
      for (const list of ['requests', 'limits'] as const) {
        const missing = fill(container, list, defaults[list]);
        if (missing.length === 0) continue;
        set.push(`${missing.join(', ')} ${list === 'requests' ? 'request' : 'limit'} for ${role} ${container.name}`);
      }
    }
  }
  if (set.length === 0) return;
  pod.metadata!.annotations = {
    ...pod.metadata!.annotations,
    'kubernetes.io/limit-ranger': `LimitRanger plugin set: ${set.join('; ')}`,
  };
}

/** Sets what is missing; returns the names of it. */
function fill(container: Container, list: 'requests' | 'limits', defaults: Readonly<Record<string, string>>): string[] {
  const current = container.resources?.[list] ?? {};
  const missing = Object.keys(defaults)
    .filter((name) => current[name] === undefined)
    .sort();
  if (missing.length === 0) return missing;
  const amounts = { ...current, ...Object.fromEntries(missing.map((name) => [name, defaults[name]!])) };
  container.resources = { ...container.resources, [list]: amounts };
  return missing;
}

/** Quantities were parsed when the objects were decoded. */
const amount = (text: string): Quantity => tryParseQuantity(text) ?? zeroQuantity;

function listed(amounts: Readonly<Record<string, string>> | undefined): Usage {
  return new Map(Object.entries(amounts ?? {}).map(([name, text]) => [name, amount(text)]));
}

const isSame = (now: Quantity | undefined, before: Quantity | undefined): boolean =>
  now === undefined || before === undefined ? now === before : now.equals(before);

/** Returns the violations of `item`. An update is checked only for the amounts that differ from `before`. */
function problemsOf(item: LimitRangeItem, { requests, limits }: Amounts, before?: Amounts): string[] {
  const { type } = item;
  const isChanged = (name: string) =>
    before === undefined ||
    !isSame(requests.get(name), before.requests.get(name)) ||
    !isSame(limits.get(name), before.limits.get(name));
  const each = (bounds: LimitRangeItem['min'], check: (name: string, bound: string) => string | undefined) =>
    Object.entries(bounds ?? {}).flatMap(([name, bound]) => (isChanged(name) ? (check(name, bound) ?? []) : []));
  return [
    ...each(item.min, (name, least) => {
      const [request, limit] = [requests.get(name), limits.get(name)];
      const what = `minimum ${name} usage per ${type} is ${least}`;
      if (request === undefined) return `${what}.  No request is specified`;
      if (request.compare(amount(least)) < 0) return `${what}, but request is ${request}`;
      return limit !== undefined && limit.compare(amount(least)) < 0 ? `${what}, but limit is ${limit}` : undefined;
    }),
    ...each(item.max, (name, most) => {
      const [request, limit] = [requests.get(name), limits.get(name)];
      const what = `maximum ${name} usage per ${type} is ${most}`;
      if (limit === undefined) return `${what}.  No limit is specified`;
      if (limit.compare(amount(most)) > 0) return `${what}, but limit is ${limit}`;
      return request !== undefined && request.compare(amount(most)) > 0
        ? `${what}, but request is ${request}`
        : undefined;
    }),
    ...each(item.maxLimitRequestRatio, (name, most) => {
      const [request, limit] = [requests.get(name), limits.get(name)];
      const what = `${name} max limit to request ratio per ${type} is ${most}`;
      if (request === undefined || request.isZero) return `${what}, but no request is specified or request is 0`;
      if (limit === undefined || limit.isZero) return `${what}, but no limit is specified or limit is 0`;
      if (limit.nanos * amount('1').nanos <= request.nanos * amount(most).nanos) return undefined;
      return `${what}, but provided ratio is ${(limit.toNumber() / request.toNumber()).toFixed(6)}`;
    }),
  ];
}

const containerAmounts = ({ resources }: Container): Amounts => ({
  requests: listed(resources?.requests),
  limits: listed(resources?.limits),
});

const wholeAmounts = ({ spec }: Pod): Amounts => ({
  requests: specAmounts(spec, 'requests'),
  limits: specAmounts(spec, 'limits'),
});

function podProblems(range: LimitRange, pod: Pod, old: Pod | undefined): string[] {
  const ofContainers = (item: LimitRangeItem) =>
    (['containers', 'initContainers'] as const).flatMap((kind) =>
      (pod.spec[kind] ?? []).flatMap((container) => {
        const before = old?.spec[kind]?.find(({ name }) => name === container.name);
        return problemsOf(item, containerAmounts(container), before && containerAmounts(before));
      }),
    );
  return (range.spec?.limits ?? []).flatMap((item) => {
    if (item.type === 'Container') return ofContainers(item);
    return item.type === 'Pod' ? problemsOf(item, wholeAmounts(pod), old && wholeAmounts(old)) : [];
  });
}

/** A claim has requests only. */
function claimProblems(
  range: LimitRange,
  claim: PersistentVolumeClaim,
  old: PersistentVolumeClaim | undefined,
): string[] {
  const requests = listed(claim.spec?.resources?.requests);
  const before = old && { requests: listed(old.spec?.resources?.requests), limits: new Map() };
  const type = 'PersistentVolumeClaim';
  return itemsOf(range, type).flatMap(({ min, max }) => [
    ...problemsOf({ type, ...(min && { min }) }, { requests, limits: new Map() }, before),
    ...Object.entries(max ?? {}).flatMap(([name, most]) => {
      const request = requests.get(name);
      if (before !== undefined && isSame(request, before.requests.get(name))) return [];
      const what = `maximum ${name} usage per ${type} is ${most}`;
      if (request === undefined) return [`${what}.  No request is specified`];
      return request.compare(amount(most)) > 0 ? [`${what}, but request is ${request}`] : [];
    }),
  ]);
}
