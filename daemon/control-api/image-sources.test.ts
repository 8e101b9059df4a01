import t from 'tap';
import type { ImageOffer } from '../apimachinery/balsa/image-sharing.ts';
import { controlPlaneLabel } from '../apimachinery/node-roles.ts';
import { findImportedImage, findPulledImage, type ImageSearch } from './image-sources.ts';

const target = { mediaType: '', digest: 'sha256:1' };
const offer = (id: string, importedAt?: number): ImageOffer => ({ id, importedAt, target, grants: ['anyone'] });
const build = (id: string, importedAt: number) => ({ ids: [id], importedAt });
const copy = (id: string) => ({ ...build(id, 1), isCopy: true });
const node = 'asking';
const nothing = { sources: [], problems: [] };

const searchOf = (answers: Record<string, ImageOffer | Error | undefined>, image = 'a.test/app:1'): ImageSearch => ({
  image,
  grants: ['anyone'],
  nodes: Object.keys(answers).map((name) => ({
    metadata: {
      name,
      creationTimestamp: name === 'new-server' ? '2026' : '2025',
      labels: name.endsWith('server') ? { [controlPlaneLabel]: '' } : {},
    },
  })),
  offerOf: async (node) => (answers[node] instanceof Error ? Promise.reject(answers[node]) : answers[node]),
});

t.test('no number of agents decides what a name means', async (t) => {
  const agents = { one: offer('forged', 9), two: offer('forged', 9) };
  t.same(await findImportedImage(searchOf(agents), {}, { node }), nothing);
  t.same((await findPulledImage(searchOf(agents))).sources, []);
  t.same((await findPulledImage(searchOf(agents, 'a.test/app@sha256:2'))).sources, []);

  const found = await findImportedImage(
    searchOf({ ...agents, honest: offer('real', 1) }),
    { toAll: build('real', 1) },
    { node },
  );
  t.same([found.ids, found.sources.map(({ node }) => node)], [['real'], ['honest']]);
});

const future = Date.now() + 1e10;
const pulled = { ids: [], importedAt: 0 };
const [toAll, partial] = [build('all', 5), build('partial', 6)];
const missed = { ...toAll, missedBy: [node] };

for (const [name, recorded, own, expected] of [
  ['an import with --node leaves an import', { partial }, build('own', 1), undefined],
  ['an import with --node leaves a pulled image', { partial }, pulled, undefined],
  ['an import with --node updates a copy', { partial }, copy('old'), 'partial'],
  ['a node without the image gets the import to all', { toAll, partial }, undefined, 'all'],
  ['a missed import replaces an earlier one', { toAll: missed }, build('own', 1), 'all'],
  ['a missed import replaces a pulled image', { toAll: missed }, pulled, 'all'],
  ['a missed import leaves a later one', { toAll: missed }, build('own', 7), undefined],
  ['a missed import leaves a later one by a slow clock', { toAll: missed, partial }, build('partial', 1), undefined],
  [
    'a record from the future replaces nothing',
    { toAll: { ...missed, importedAt: future } },
    build('own', 7),
    undefined,
  ],
  ['an import that reached the node is not repeated', { toAll }, build('own', 1), undefined],
  ["a server's archive leaves an import", {}, build('own', 0), undefined],
  ["a server's archive leaves the copy of an import", { toAll }, copy('all'), undefined],
  ["a server's archive leaves the copy of another server's", {}, copy('outdated'), undefined],
  ["the oldest server's archive updates a copy", {}, copy('old'), 'preloaded'],
] as const)
  t.test(name, async (t) => {
    const servers = { 'new-server': offer('outdated', future), server: offer('preloaded', 9) };
    const search = searchOf({ ...servers, one: offer('all', 5), two: offer('partial', 6) });
    t.equal((await findImportedImage(search, recorded, { node, own })).ids?.[0], expected);
  });

t.test('a recorded build binds a node only while another may have it', async (t) => {
  const find = (agent?: ImageOffer | Error) =>
    findImportedImage(searchOf({ agent }), { toAll: build('new', 2) }, { node, own: copy('old') });
  t.same(await find(), nothing);
  t.match(await find(new Error('timed out')), { ids: ['new'], problems: ['agent cannot be asked: timed out'] });
  t.match(await find({ ...offer('new', 2), target: undefined }), { problems: [/only containerd can send/] });
});
