// Gives another node the imported images that only a leaving node has. No registry could bring them back.
//
// As for the image relay, only the administrator's catalog and the servers say which build a name means. An image that
// only an agent vouches for is never copied, so that a compromised agent cannot choose what other nodes run.
import type { NodeImage } from '../../../proto/generated/balsa/control/v1/images.ts';
import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { importCatalog, type RecordedImport } from '../../apimachinery/balsa/image-sharing.ts';
import { isNodeReady } from '../../apimachinery/conditions.ts';
import { controlPlaneLabel } from '../../apimachinery/node-roles.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { configmaps, nodes } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';

export interface ImageTransfer {
  readonly name: string;
  /** The copy must be one of these builds. */
  readonly ids: readonly string[];
  readonly from: string;
  readonly to: string;
}

export interface NodeImageAccess {
  list(node: string, signal: AbortSignal): Promise<readonly NodeImage[]>;
  copy(transfer: ImageTransfer, signal: AbortSignal): Promise<void>;
}

export interface OnlyImage {
  readonly name: string;
  readonly ids: readonly string[];
  /** The nodes that may take it, best first. Empty if it cannot be copied. */
  readonly targets: readonly string[];
}

type CatalogEntry = RecordedImport & { readonly name: string };

const isServer = ({ metadata }: Node): boolean => metadata.labels?.[controlPlaneLabel] !== undefined;
const architectureOf = ({ status }: Node): string => status?.nodeInfo?.architecture ?? '';
/** CRI-O's ids lack the algorithm. */
const digestOf = (id: string): string => id.replace(/^(sha256:)?/, 'sha256:');
/** Cordoned nodes may be the next to leave. */
const rankOf = (node: Node): number => (node.spec?.unschedulable ? 2 : 0) + (isServer(node) ? 0 : 1);

async function readCatalog(client: ApiClient, architecture: string): Promise<CatalogEntry[]> {
  const { data = {} } = (await unlessNotFound(client.get(configmaps, importCatalog))) ?? {};
  return Object.entries(data)
    .filter(([key]) => key.split('.')[1] === architecture)
    .flatMap(([, text]) => {
      try {
        const entry = JSON.parse(text) as CatalogEntry;
        return Array.isArray(entry.ids) ? [entry] : [];
      } catch {
        return []; // A damaged entry vouches for nothing.
      }
    });
}

/** What a node that does not answer had at its last report. */
function lastReportedImports({ status }: Node, catalog: readonly CatalogEntry[]): OnlyImage[] {
  const reported = new Set(status?.images?.flatMap(({ names }) => names ?? []));
  return catalog.filter(({ name }) => reported.has(name)).map(({ name, ids }) => ({ name, ids, targets: [] }));
}

/** Lists the imported images of which no other node that is Ready has the same build. */
export async function findOnlyImages(
  client: ApiClient,
  access: NodeImageAccess,
  leaving: Node,
  signal: AbortSignal,
): Promise<OnlyImage[]> {
  const listOn = async (node: Node) =>
    isNodeReady(node) ? access.list(keyOf(node), signal).catch(() => undefined) : undefined;
  const catalog = await readCatalog(client, architectureOf(leaving));
  const own = await listOn(leaving);
  let only =
    own
      ?.filter(({ imported }) => imported)
      .map(({ name, id }): OnlyImage => ({ name, ids: [digestOf(id)], targets: [] })) ??
    lastReportedImports(leaving, catalog);

  const others = (await client.list(nodes)).items
    .filter((node) => keyOf(node) !== keyOf(leaving) && architectureOf(node) === architectureOf(leaving))
    .sort((a, b) => rankOf(a) - rankOf(b));
  const isRecorded = ({ name, ids }: OnlyImage): boolean =>
    catalog.some((entry) => entry.name === name && entry.ids.some((id) => ids.includes(id)));

  for (const other of others) {
    const present = only.length === 0 ? undefined : await listOn(other);
    if (present === undefined) continue;

    only = only.flatMap((image) => {
      const namesake = present.find(({ name }) => name === image.name);
      if (namesake === undefined) {
        const isVouchedFor = isRecorded(image) || (isServer(leaving) && isServer(other));
        return own && isVouchedFor ? { ...image, targets: [...image.targets, keyOf(other)] } : image;
      }

      // A pulled image does not count, because the garbage collector may remove it.
      const ids = [digestOf(namesake.id)];
      const isSame = image.ids.includes(ids[0]!);
      const isLaterBuild = !isRecorded(image) && isRecorded({ ...image, ids });
      return namesake.imported && (isSame || isLaterBuild) ? [] : image;
    });
  }
  return only;
}
