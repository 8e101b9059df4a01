// A mistake is a function of its number alone.
import { createHash } from 'node:crypto';
import { Random } from '../simulation/random.ts';
import { type Application, applications, idOf, type Manifest, manifestsOf } from './applications.ts';
import { fieldsOf, weightOf } from './fields.ts';
import { operators } from './operators.ts';

export const runtimes = ['runc', 'crun'] as const;
export type Runtime = (typeof runtimes)[number];
export const halves = ['start', 'later'] as const;

/** The programs of a node that can be stopped, with the words that name them. */
export const components = {
  balsad: ['balsad', 'kubelet'],
  containerd: ['containerd', 'container runtime'],
  'balsa-dns': ['DNS', 'balsa-dns'],
  haproxy: ['HAProxy', 'Ingress proxy'],
};
export type Component = keyof typeof components;

export interface Mistake {
  readonly number: number;
  readonly application: Application;
  readonly namespace: string;
  readonly runtime: Runtime;
  /** Whether it is there from the start, or made after the application has worked. */
  readonly half: (typeof halves)[number];
  /** An operator, `deleted`, `stopped` or `untouched`. */
  readonly kind: string;
  readonly description: string;
  readonly right: readonly Manifest[];
  readonly wrong: readonly Manifest[];
  /** The object that has the mistake, as it should be. */
  readonly object?: Manifest;
  /** One of these names the mistake. None: the object is missing, and naming it is enough. */
  readonly words: readonly string[];
  /** `<kind>/<name>` of the object whose name is misspelt. */
  readonly renamedTo?: string;
  readonly component?: Component;
  /** The object that gets a harmless change right after the mistake. */
  readonly decoy?: Manifest;
}

/** A seed has so many numbers. The first are for manifests, and the last for nodes and untouched applications. */
const perSeed = 10_000;
const firstStopped = 9900;
const firstUntouched = 9950;
const deletedShare = 9;

const numbersFrom = (seed: number, first: number, count: number): number[] =>
  Array.from({ length: count }, (_, i) => seed * perSeed + first + i);
export const numbersOf = (seed: number) => ({
  manifests: numbersFrom(seed, 0, firstStopped),
  nodes: numbersFrom(seed, firstStopped, Object.keys(components).length * halves.length),
  untouched: numbersFrom(seed, firstUntouched, applications.length),
});

function pickWeighted<T>(random: Random, choices: readonly T[], weigh: (choice: T) => number): T | undefined {
  const weights = choices.map(weigh);
  let rest = (random.below(1e9) / 1e9) * weights.reduce((sum, weight) => sum + weight, 0);
  return choices.find((_, i) => {
    rest -= weights[i];
    return rest < 0;
  });
}

function editManifests({ application, namespace, half, right }: Mistake, random: Random): Partial<Mistake> {
  const wrong = manifestsOf(application, namespace);
  const isTop = (object: Manifest): boolean => idOf(object) === application.top;
  const kind = pickWeighted(
    random,
    [...Object.keys(operators), 'deleted'],
    (name) => operators[name]?.share ?? deletedShare,
  )!;
  if (kind === 'deleted') {
    const object = random.pick(right.filter((object) => !isTop(object)));
    return { kind, object, description: idOf(object), wrong: right.filter((other) => other !== object) };
  }
  const { fits, apply, removes = false } = operators[kind];
  const all = fieldsOf(wrong);
  const fitting = all.filter((field) => !(isTop(field.object) && field.path === 'metadata.name') && fits(field, all));
  const field = pickWeighted(random, fitting, (field) => weightOf(field, half === 'later', removes))!;
  const object = right[wrong.indexOf(field.object)];
  const { description, words } = apply(field, all, random);
  const naming = field.path === 'metadata.name' ? { renamedTo: idOf(field.object) } : { words };
  return { kind, object, wrong, description: `${idOf(object)} ${field.path}: ${description}`, ...naming };
}

export function mistakeOf(number: number): Mistake {
  const random = new Random(number);
  const [seed, index] = [Math.floor(number / perSeed), number % perSeed];
  const isStopped = index >= firstStopped && index < firstUntouched;
  // Each component of a node is needed by these.
  const choices = isStopped
    ? applications.filter(({ requests }) => requests.some(({ to }) => !to.includes('/')))
    : applications;
  const application = isStopped ? random.pick(choices) : choices[index % choices.length];
  // The checksum keeps a misspelt name out of the other trials' namespaces.
  const namespace = `t${number}-${createHash('sha256').update(`${number}`).digest('hex').slice(0, 3)}`;
  const right = manifestsOf(application, namespace);
  const untouched: Mistake = {
    ...{ number, application, namespace, right, wrong: right, kind: 'untouched', description: '', words: [] },
    half: halves[index % 2],
    runtime: runtimes[(seed + (index >> 1)) % 2],
  };
  if (index >= firstUntouched) return { ...untouched, half: 'start' };
  if (isStopped) {
    const component = Object.keys(components)[((index - firstStopped) >> 1) % 4] as Component;
    return { ...untouched, kind: 'stopped', component, description: component, words: components[component] };
  }
  const mistake = { ...untouched, ...editManifests(untouched, random) };
  if (mistake.half === 'start' || !random.chance(1 / 3)) return mistake;
  return { ...mistake, decoy: random.pick(right.filter((object) => object !== mistake.object)) };
}

export const titleOf = ({ number, application, half, runtime, kind, description, decoy }: Mistake): string =>
  `${number} ${application.name} ${half} ${runtime} ${kind} ${description}${decoy ? ` (decoy: ${idOf(decoy)})` : ''}`.trim();
