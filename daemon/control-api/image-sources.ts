// Decides which build an image name means, and finds the nodes that have that build.
// Only the administrator's catalog and the servers say what a name means. Agents only supply content.

import type {
  FoundImage,
  ImageOffer,
  ImageSource,
  ImportedBuild,
  RecordedImport,
} from '../apimachinery/balsa/image-sharing.ts';
import { controlPlaneLabel } from '../apimachinery/node-roles.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { errorMessage } from '../lib/errors.ts';
import { isSilent } from '../node-loss/rules/node-loss.ts';

export interface ImageSearch {
  readonly image: string;
  /** The other nodes of the asking node's architecture. */
  readonly nodes: readonly Node[];
  /** The grants that the pod has. */
  readonly grants: readonly string[];
  /** Resolves to undefined if the node lacks the image. */
  readonly offerOf: (node: string) => Promise<ImageOffer | undefined>;
}

/** The catalog's entries for one name and architecture. If both exist, `partial` is the later one. */
export interface RecordedImports {
  readonly toAll?: RecordedImport | undefined;
  readonly partial?: RecordedImport | undefined;
}

interface Answer {
  readonly node: string;
  readonly offer?: ImageOffer | undefined;
  readonly failure?: string;
}

const maxAgentsAsked = 16;
const nothing: FoundImage = { sources: [], problems: [] };

const isServer = ({ metadata }: Node): boolean => metadata.labels?.[controlPlaneLabel] !== undefined;

async function ask({ offerOf }: ImageSearch, asked: Node): Promise<Answer> {
  const node = asked.metadata.name ?? '';
  if (isSilent(asked)) return { node, failure: 'it is down' };
  try {
    return { node, offer: await offerOf(node) };
  } catch (error) {
    return { node, failure: errorMessage(error).slice(0, 200) };
  }
}

/** The oldest server comes first, because a new one may bring an outdated archive. */
function askServers(search: ImageSearch): Promise<Answer[]> {
  const joinedAt = ({ metadata }: Node): string => metadata.creationTimestamp ?? '';
  const servers = search.nodes.filter(isServer).sort((a, b) => joinedAt(a).localeCompare(joinedAt(b)));
  return Promise.all(servers.map((node) => ask(search, node)));
}

/** Agents that list the image in their status come first. Otherwise the order is random, so a retry meets others. */
function askAgents(search: ImageSearch): Promise<Answer[]> {
  const listsImage = ({ status }: Node) => status?.images?.some(({ names }) => names?.includes(search.image));
  const ranked = search.nodes
    .filter((node) => !isServer(node))
    .map((node) => ({ node, rank: Math.random() + (listsImage(node) ? 0 : 1) }))
    .sort((a, b) => a.rank - b.rank);
  return Promise.all(ranked.slice(0, maxAgentsAsked).map(({ node }) => ask(search, node)));
}

function sourcesAmong(
  answers: readonly Answer[],
  search: ImageSearch,
  whyNot: (offer: ImageOffer) => string | undefined,
): FoundImage {
  const sources: ImageSource[] = [];
  const problems: string[] = [];
  for (const { node, offer, failure } of answers) {
    if (failure !== undefined) problems.push(`${node} cannot be asked: ${failure}`);
    if (offer === undefined) continue;

    const grants = search.grants.filter((grant) => offer.grants.includes(grant));
    const problem = grants.length === 0 ? 'pulled it with a login that this pod lacks' : whyNot(offer);
    if (problem !== undefined) problems.push(`${node} ${problem}`);
    else if (offer.target === undefined) problems.push(`${node} has it, but only containerd can send images`);
    else sources.push({ node, target: offer.target, grants });
  }
  return { sources, problems };
}

const unlessOneOf = (ids: readonly string[]) => (offer: ImageOffer) =>
  ids.includes(offer.id) ? undefined : 'has another build';

const isSameBuild = (a: ImportedBuild | undefined, b: ImportedBuild | undefined): boolean =>
  a?.ids.some((id) => b?.ids.includes(id)) ?? false;

/** Whether the import to all nodes did not reach a node, which has not been given another build since. */
function hasMissedImport(node: string, own: ImportedBuild, { toAll, partial }: RecordedImports): boolean {
  if (!toAll?.missedBy?.includes(node) || isSameBuild(own, partial)) return false;
  // A time in the future is from a wrong clock, and does not show which import was later.
  return own.importedAt < toAll.importedAt && toAll.importedAt <= Date.now();
}

/** Returns the builds that the servers have imported, unless the asking node's `copy` may still be one of them. */
function buildsOfServers(servers: readonly Answer[], copy: ImportedBuild | undefined): ImportedBuild[] {
  const builds = servers.flatMap(({ offer }) =>
    offer?.importedAt === undefined ? [] : { ids: [offer.id], importedAt: offer.importedAt, isCopy: offer.isCopy },
  );
  const originals = builds.filter(({ isCopy }) => !isCopy);
  if (copy === undefined) return originals.length > 0 ? originals : builds;

  const haveAllAnswered = servers.every(({ failure }) => failure === undefined);
  return haveAllAnswered && !originals.some((build) => isSameBuild(build, copy)) ? originals : [];
}

/**
 * Finds the import that a node is to copy: the one to all nodes, else the last with `--node`, else a server's.
 * Only the first replaces an image that the node has imported or pulled itself. Without `ids`, there is nothing to copy.
 */
export async function findImportedImage(
  search: ImageSearch,
  recorded: RecordedImports,
  { node, own }: { readonly node: string; readonly own?: ImportedBuild | undefined },
): Promise<FoundImage> {
  const { toAll, partial } = recorded;
  const hasOriginal = own !== undefined && !own.isCopy;
  if (isSameBuild(own, toAll ?? partial) || (hasOriginal && !hasMissedImport(node, own, recorded))) return nothing;

  const servers = await askServers(search);
  const candidates = hasOriginal ? [toAll] : [toAll, partial, ...buildsOfServers(servers, own)];
  let answers: Answer[] | undefined;
  for (const build of candidates.filter((one) => one !== undefined)) {
    if (isSameBuild(own, build)) break;

    const { ids, importedAt } = build;
    answers ??= [...servers, ...(await askAgents(search))];
    const isOffered = answers.some(({ offer }) => offer?.importedAt !== undefined && ids.includes(offer.id));
    // The catalog outlives an image, as after a restore. Only its last import is worth the wait for a silent node.
    const isAwaited = build === (partial ?? toAll) && answers.some(({ failure }) => failure !== undefined);
    if (isOffered || isAwaited)
      return { ids, importedAt, isPartial: build !== toAll, ...sourcesAmong(answers, search, unlessOneOf(ids)) };
  }
  return nothing;
}

/** Finds an image that other nodes have pulled: a server's build of that name, or else the one of the name's digest. */
export async function findPulledImage(search: ImageSearch): Promise<FoundImage> {
  const [servers, agents] = await Promise.all([askServers(search), askAgents(search)]);
  const answers = [...servers, ...agents];
  const id = servers.find(({ offer }) => offer?.grants.some((grant) => search.grants.includes(grant)))?.offer?.id;
  if (id !== undefined) return { ids: [id], ...sourcesAmong(answers, search, unlessOneOf([id])) };

  const digest = search.image.split('@')[1];
  return sourcesAmong(answers, search, ({ target }) =>
    digest !== undefined && target?.digest === digest
      ? undefined
      : "has it, but an agent's tags count only on that agent: use balsactl image import, or name a digest",
  );
}
