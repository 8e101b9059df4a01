import type { Answer } from '../../../daemon/api/testing/http.ts';
import { resourceFacts, schemaNameOfKind } from '../../../daemon/apimachinery/codec/schema.ts';
import type { Both, Pair } from './pair.ts';
import { type Sample, samples } from './samples.ts';
import { titleOf, type Variant, Variants, withVariant } from './variants.ts';

/** What is tried through each path of an object whose body is that object. */
const writes: Readonly<Record<string, RegExp>> = {
  '': /^(?!status\.)/,
  '/status': /^status|^(spec|metadata)\.\w+=/,
  '/approval': /^/,
  '/finalize': /^(spec|status|metadata.labels)/,
  '/resize': /^spec\.(\w+=|resources|(initC|c)ontainers\.\d\.(\w+=|res))|^metadata.labels/,
  '/ephemeralcontainers': /^spec\.(\w+=|ephemeralContainers)|^metadata.labels/,
};

const table = { accept: 'application/json;as=Table;g=meta.k8s.io;v=v1' };

/** So many pairs of variants that were each accepted are tried together, for the rules between fields. */
const pairsPerWrite = 150;

async function inParallel<T>(items: readonly T[], work: (item: T) => Promise<unknown>): Promise<void> {
  const rest = items.values();
  const worker = async () => {
    for (const item of rest) await work(item);
  };
  await Promise.all([worker(), worker(), worker(), worker()]);
}

/** Tries each variant of `objects` in a dry run; what is accepted also as a table, and with another. */
async function tryAll(pair: Pair, title: string, method: string, path: string, objects: Both<object>, all: Variant[]) {
  const request =
    (variant: Variant, headers = {}) =>
    (side: 0 | 1) => ({
      method,
      path: `${path}?dryRun=All&includeObject=None${method === 'PATCH' ? '&fieldManager=applier' : ''}`,
      body: withVariant(objects[side], variant),
      headers: method === 'PATCH' ? { 'content-type': 'application/apply-patch+yaml', ...headers } : headers,
    });
  const passed = new Set<Variant>();
  await inParallel(all, async (variant) => {
    const name = `${title} ${titleOf(variant)}`;
    const answers = await pair.compare(name, request(variant));
    if (!answers.every(({ code }) => code < 300) || titleOf(variant).startsWith('metadata')) return;
    passed.add(variant);
    const isShown = method === 'POST' || titleOf(variant).startsWith('status');
    if (isShown && variant.at(-1)![0].length <= 6) await pair.compare(`${name} as a table`, request(variant, table));
  });
  const accepted = all.filter((variant) => passed.has(variant));
  // Steps of two primes spread the pairs evenly, and the same in each run.
  const pairs = Array.from({ length: Math.min(pairsPerWrite, accepted.length) }, (_, index) => [
    accepted[(index * 7919) % accepted.length]!,
    accepted[(index * 104729 + 1) % accepted.length]!,
  ]);
  await inParallel(pairs, (two) => pair.compare(`${title} ${two.map(titleOf).join(' and ')}`, request(two.flat())));
}

/** Controllers within the servers write the status of some kinds: waits until they are done. */
async function atRest(pair: Pair, path: string): Promise<Both<Answer>> {
  for (let before = ''; ; await new Promise((resolve) => setTimeout(resolve, 150))) {
    const answers = await pair.send({ method: 'GET', path });
    const now = answers.map(({ text }) => text).join();
    if (now === before) return answers;
    before = now;
  }
}

async function compareSample(pair: Pair, variants: Variants, sample: Sample): Promise<void> {
  const { handle, collection, object, title, enters } = sample;
  const { group, version, kind, resource } = handle;
  const definition = schemaNameOfKind(group, version, kind)!;

  const path = `${collection}/${object.metadata?.name}`;
  const through = (part: string, base: object) =>
    variants.of(definition, base, enters).filter((variant) => writes[part]!.test(titleOf(variant)));

  await tryAll(pair, `create ${title}`, 'POST', collection, [object, object], through('', object));
  const created = await pair.compare(`create ${title}`, { method: 'POST', path: collection, body: object });
  if (created.every(({ code }) => code === 201)) {
    const headers = { 'content-type': 'application/merge-patch+json' };
    if ('status' in object)
      await pair.compare(`first status of ${title}`, {
        method: 'PATCH',
        path: `${path}/status`,
        headers,
        body: { status: object.status },
      });
    const [ours, theirs] = await atRest(pair, path);
    const parts = Object.keys(resourceFacts(group, version, resource)?.sub ?? {}).map((name) => `/${name}`);
    for (const part of ['', ...parts].filter((name) => name in writes))
      await tryAll(
        pair,
        `update${part} ${title}`,
        'PUT',
        path + part,
        [ours.body, theirs.body],
        through(part, theirs.body),
      );
    const applied = through('', object).filter((_, index) => index % 5 === 0);
    await tryAll(pair, `apply ${title}`, 'PATCH', path, [object, object], applied);
    await pair.send({ method: 'PATCH', path, headers, body: { metadata: { finalizers: null } } });
  }
  await pair.compare(`delete ${title}`, {
    method: 'DELETE',
    path: `${path}?gracePeriodSeconds=0&propagationPolicy=Background`,
  });
}

/** Gives every field of every kind good and bad values, in creations and in updates. `only`: by the title of a sample. */
export async function compareFields(pair: Pair, only: RegExp): Promise<void> {
  const [, { body }] = await pair.send({ method: 'GET', path: '/openapi/v2' });
  pair.report.isBrief = true;
  const variants = new Variants(body.definitions);
  const path = '/api/v1/namespaces/default/serviceaccounts';
  await pair.send({ method: 'POST', path, body: { metadata: { name: 'default' } } });
  for (const sample of samples()) {
    const { group, version, kind } = sample.handle;
    if (only.test(sample.title) && schemaNameOfKind(group, version, kind)! in body.definitions)
      await compareSample(pair, variants, sample);
  }
}
