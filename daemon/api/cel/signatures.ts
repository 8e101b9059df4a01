import { own } from '../../apimachinery/own-keys.ts';
import { type CelType, parseType } from './types.ts';

export interface Overload {
  /** Called on its first argument: `text.startsWith('a')`. */
  readonly isMethod: boolean;
  readonly args: readonly CelType[];
  readonly result: CelType;
}

const comparable = ['bool', 'int', 'uint', 'double', 'string', 'bytes', 'timestamp', 'duration'];
const numbers = ['int', 'uint', 'double'];
const comparison = [
  ...comparable.map((type) => `(${type}, ${type}): bool`),
  ...numbers.flatMap((one) => numbers.filter((other) => other !== one).map((other) => `(${one}, ${other}): bool`)),
];
/** Parts of a time, in a time zone if one is named. */
const part = ['timestamp.(): int', 'timestamp.(string): int'];
const authorization = 'kubernetes.authorization';

/**
 * The functions that Kubernetes lets expressions call, by name: `receiver.(arguments): result`. The order is that in which
 * they are tried.
 */
const signatures: Readonly<Record<string, readonly string[]>> = {
  '_?_:_': ['(bool, A, A): A'],
  '!_': ['(bool): bool'],
  '-_': ['(double): double', '(int): int'],
  '_==_': ['(A, A): bool'],
  '_!=_': ['(A, A): bool'],
  '_+_': [
    ...['bytes', 'double', 'duration'].map((type) => `(${type}, ${type}): ${type}`),
    '(duration, timestamp): timestamp',
    '(timestamp, duration): timestamp',
    '(int, int): int',
    '(list(A), list(A)): list(A)',
    '(string, string): string',
    '(uint, uint): uint',
  ],
  '_-_': [
    '(double, double): double',
    '(duration, duration): duration',
    '(int, int): int',
    '(timestamp, duration): timestamp',
    '(timestamp, timestamp): duration',
    '(uint, uint): uint',
  ],
  '_*_': numbers.map((type) => `(${type}, ${type}): ${type}`),
  '_/_': numbers.map((type) => `(${type}, ${type}): ${type}`),
  '_%_': ['(int, int): int', '(uint, uint): uint'],
  '_<_': comparison,
  '_<=_': comparison,
  '_>_': comparison,
  '_>=_': comparison,
  '@in': ['(A, list(A)): bool', '(A, map(A, B)): bool'],
  '_[_]': [
    '(list(A), int): A',
    '(map(A, B), A): B',
    '(optional_type(list(V)), int): optional_type(V)',
    '(optional_type(map(K, V)), K): optional_type(V)',
  ],
  '_[?_]': [
    '(list(V), int): optional_type(V)',
    '(optional_type(list(V)), int): optional_type(V)',
    '(map(K, V), K): optional_type(V)',
    '(optional_type(map(K, V)), K): optional_type(V)',
  ],
  size: ['bytes', 'list(A)', 'map(A, B)', 'string'].flatMap((type) => [`(${type}): int`, `${type}.(): int`]),
  type: ['(A): type(A)'],
  dyn: ['(A): dyn'],
  bool: ['(bool): bool', '(string): bool'],
  bytes: ['(bytes): bytes', '(string): bytes'],
  double: ['double', 'int', 'string', 'uint'].map((type) => `(${type}): double`),
  duration: ['(duration): duration', '(string): duration'],
  int: ['int', 'double', 'duration', 'string', 'timestamp', 'uint'].map((type) => `(${type}): int`),
  string: [...comparable, 'net.IP', 'net.CIDR'].map((type) => `(${type}): string`),
  timestamp: ['timestamp', 'int', 'string'].map((type) => `(${type}): timestamp`),
  uint: ['uint', 'double', 'int', 'string'].map((type) => `(${type}): uint`),
  getFullYear: part,
  getMonth: part,
  getDayOfYear: part,
  getDayOfMonth: part,
  getDate: part,
  getDayOfWeek: part,
  getHours: [...part, 'duration.(): int'],
  getMinutes: [...part, 'duration.(): int'],
  getSeconds: [...part, 'duration.(): int'],
  getMilliseconds: [...part, 'duration.(): int'],

  contains: ['string.(string): bool'],
  startsWith: ['string.(string): bool'],
  endsWith: ['string.(string): bool'],
  matches: ['(string, string): bool', 'string.(string): bool'],
  charAt: ['string.(int): string'],
  indexOf: ['list(A).(A): int', 'string.(string): int', 'string.(string, int): int'],
  lastIndexOf: ['list(A).(A): int', 'string.(string): int', 'string.(string, int): int'],
  lowerAscii: ['string.(): string'],
  upperAscii: ['string.(): string'],
  trim: ['string.(): string'],
  replace: ['string.(string, string): string', 'string.(string, string, int): string'],
  split: ['string.(string): list(string)', 'string.(string, int): list(string)'],
  substring: ['string.(int): string', 'string.(int, int): string'],
  format: ['string.(list(dyn)): string'],
  'strings.quote': ['(string): string'],
  'jsonpatch.escapeKey': ['(string): string'],
  join: ['list(string).(): string', 'list(string).(string): string'],
  find: ['string.(string): string'],
  findAll: ['string.(string): list(string)', 'string.(string, int): list(string)'],

  isSorted: comparable.map((type) => `list(${type}).(): bool`),
  sum: [...numbers, 'duration'].map((type) => `list(${type}).(): ${type}`),
  min: comparable.map((type) => `list(${type}).(): ${type}`),
  max: comparable.map((type) => `list(${type}).(): ${type}`),
  slice: ['list(T).(int, int): list(T)'],
  flatten: ['list(list(T)).(): list(T)', 'list(dyn).(int): list(dyn)'],
  sort: comparable.map((type) => `list(${type}).(): list(${type})`),
  '@sortByAssociatedKeys': comparable.map((type) => `list(T).(list(${type})): list(T)`),
  'lists.range': ['(int): list(int)'],
  reverse: ['list(T).(): list(T)'],
  distinct: ['list(T).(): list(T)'],
  'sets.contains': ['(list(T), list(T)): bool'],
  'sets.equivalent': ['(list(T), list(T)): bool'],
  'sets.intersects': ['(list(T), list(T)): bool'],

  'optional.of': ['(V): optional_type(V)'],
  'optional.ofNonZeroValue': ['(V): optional_type(V)'],
  'optional.none': ['(): optional_type(V)'],
  'optional.unwrap': ['(list(optional_type(V))): list(V)'],
  unwrapOpt: ['list(optional_type(V)).(): list(V)'],
  value: ['optional_type(V).(): V'],
  hasValue: ['optional_type(V).(): bool'],
  or: ['optional_type(V).(optional_type(V)): optional_type(V)'],
  orValue: ['optional_type(V).(V): V'],
  first: ['list(V).(): optional_type(V)'],
  last: ['list(V).(): optional_type(V)'],
  // What literals with optional elements are read as.
  presentItems: ['(list(optional_type(V))): list(V)'],
  presentEntries: ['(map(K, optional_type(V))): map(K, V)'],

  url: ['(string): kubernetes.URL'],
  isURL: ['(string): bool'],
  getScheme: ['kubernetes.URL.(): string'],
  getHost: ['kubernetes.URL.(): string'],
  getHostname: ['kubernetes.URL.(): string'],
  getPort: ['kubernetes.URL.(): string'],
  getEscapedPath: ['kubernetes.URL.(): string'],
  getQuery: ['kubernetes.URL.(): map(string, list(string))'],
  quantity: ['(string): kubernetes.Quantity'],
  isQuantity: ['(string): bool'],
  sign: ['(kubernetes.Quantity): int'],
  isGreaterThan: ['Quantity', 'Semver'].map((type) => `kubernetes.${type}.(kubernetes.${type}): bool`),
  isLessThan: ['Quantity', 'Semver'].map((type) => `kubernetes.${type}.(kubernetes.${type}): bool`),
  compareTo: ['Quantity', 'Semver'].map((type) => `kubernetes.${type}.(kubernetes.${type}): int`),
  asApproximateFloat: ['kubernetes.Quantity.(): double'],
  asInteger: ['kubernetes.Quantity.(): int'],
  isInteger: ['kubernetes.Quantity.(): bool'],
  add: ['kubernetes.Quantity', 'int'].map((type) => `kubernetes.Quantity.(${type}): kubernetes.Quantity`),
  sub: ['kubernetes.Quantity', 'int'].map((type) => `kubernetes.Quantity.(${type}): kubernetes.Quantity`),
  ip: ['(string): net.IP', 'net.CIDR.(): net.IP'],
  isIP: ['(string): bool'],
  'ip.isCanonical': ['(string): bool'],
  family: ['net.IP.(): int'],
  isUnspecified: ['net.IP.(): bool'],
  isLoopback: ['net.IP.(): bool'],
  isLinkLocalMulticast: ['net.IP.(): bool'],
  isLinkLocalUnicast: ['net.IP.(): bool'],
  isGlobalUnicast: ['net.IP.(): bool'],
  cidr: ['(string): net.CIDR'],
  isCIDR: ['(string): bool'],
  containsIP: ['net.CIDR.(string): bool', 'net.CIDR.(net.IP): bool'],
  containsCIDR: ['net.CIDR.(string): bool', 'net.CIDR.(net.CIDR): bool'],
  prefixLength: ['net.CIDR.(): int'],
  masked: ['net.CIDR.(): net.CIDR'],
  semver: ['(string): kubernetes.Semver', '(string, bool): kubernetes.Semver'],
  isSemver: ['(string): bool', '(string, bool): bool'],
  major: ['kubernetes.Semver.(): int'],
  minor: ['kubernetes.Semver.(): int'],
  patch: ['kubernetes.Semver.(): int'],
  'format.named': ['(string): optional_type(kubernetes.NamedFormat)'],
  validate: ['kubernetes.NamedFormat.(string): optional_type(list(string))'],
  ...Object.fromEntries(
    [
      ...['dns1123Label', 'dns1123Subdomain', 'dns1035Label', 'qualifiedName', 'dns1123LabelPrefix'],
      ...['dns1123SubdomainPrefix', 'dns1035LabelPrefix', 'labelValue', 'uri', 'uuid', 'byte', 'date', 'datetime'],
    ].map((name) => [`format.${name}`, ['(): kubernetes.NamedFormat']]),
  ),

  path: [`${authorization}.Authorizer.(string): ${authorization}.PathCheck`],
  group: [`${authorization}.Authorizer.(string): ${authorization}.GroupCheck`],
  serviceAccount: [`${authorization}.Authorizer.(string, string): ${authorization}.Authorizer`],
  resource: [`${authorization}.GroupCheck.(string): ${authorization}.ResourceCheck`],
  ...Object.fromEntries(
    ['subresource', 'namespace', 'name', 'fieldSelector', 'labelSelector'].map((name) => [
      name,
      [`${authorization}.ResourceCheck.(string): ${authorization}.ResourceCheck`],
    ]),
  ),
  check: ['PathCheck', 'ResourceCheck'].map((on) => `${authorization}.${on}.(string): ${authorization}.Decision`),
  errored: [`${authorization}.Decision.(): bool`],
  error: [`${authorization}.Decision.(): string`],
  allowed: [`${authorization}.Decision.(): bool`],
  reason: [`${authorization}.Decision.(): string`],
};

function parseOverload(signature: string): Overload {
  const [, receiver, args = '', result = ''] = /^(?:(.*)\.)?\((.*)\): (.*)$/.exec(signature) ?? [];
  const of = [receiver, args].filter((text) => text).join(', ');
  return {
    isMethod: receiver !== undefined,
    args: of === '' ? [] : parseType(`function(${of})`).of,
    result: parseType(result),
  };
}

const parsed = new Map<string, readonly Overload[]>();

/** Undefined when there is no such function. */
export function overloadsOf(name: string): readonly Overload[] | undefined {
  let overloads = parsed.get(name);
  if (overloads === undefined && Object.hasOwn(signatures, name)) {
    overloads = own(signatures, name)!.map(parseOverload);
    parsed.set(name, overloads);
  }
  return overloads;
}
