// Finds the blobs and the top layer of a stored image, by the OCI image specification.
import { createHash } from 'node:crypto';
import { architecture } from '../node/host-facts.ts';

export interface ImageParts {
  /** For this node's platform. */
  readonly manifest: Descriptor;
  /** The digests of the config and of the layers. */
  readonly blobs: readonly string[];
  /** The chain id of the top layer. Undefined if the config is missing. */
  readonly topLayer: string | undefined;
}

/** Returns undefined for a blob that is missing. */
type ReadBlob = (digest: string) => Promise<Buffer | undefined>;

export interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly platform?: { readonly os?: string; readonly architecture?: string; readonly variant?: string } | null;
}

/** The used fields of an index, a manifest and a config. */
interface Document {
  readonly manifests?: readonly Descriptor[] | null;
  readonly config?: Descriptor | null;
  readonly layers?: readonly Descriptor[] | null;
  readonly rootfs?: { readonly diff_ids?: readonly string[] | null } | null;
}

const indexTypes = [
  'application/vnd.oci.image.index.v1+json',
  'application/vnd.docker.distribution.manifest.list.v2+json',
];
const manifestTypes = [
  'application/vnd.oci.image.manifest.v1+json',
  'application/vnd.docker.distribution.manifest.v2+json',
];
const configTypes = ['application/vnd.oci.image.config.v1+json', 'application/vnd.docker.container.image.v1+json'];

/** The platforms that containerd runs on each architecture, the preferred first. A row has the spellings of one platform. */
const platforms: Readonly<Record<string, readonly (readonly string[])[]>> = {
  amd64: [['amd64', 'amd64/v1'], ['386']],
  arm64: [['arm64', 'arm64/v8'], ['arm/v8'], ['arm', 'arm/v7'], ['arm/v6'], ['arm/v5']],
};

/** Chooses as containerd does: the first entry of the best platform, or else the first without a platform. */
function entryForThisNode(entries: readonly Descriptor[]): Descriptor | undefined {
  const nameOf = ({ platform }: Descriptor): string =>
    platform?.os === 'linux' ? [platform.architecture, platform.variant].filter(Boolean).join('/') : '';
  const matches = (platforms[architecture()] ?? [[architecture()]]).flatMap((spellings) =>
    entries.filter((entry) => spellings.includes(nameOf(entry))),
  );
  return matches[0] ?? entries.find(({ platform }) => !platform);
}

function parse(blob: Buffer | undefined): Document | undefined {
  try {
    return blob && (JSON.parse(blob.toString()) as Document);
  } catch {
    return undefined; // A torn blob harms only its own image.
  }
}

const chainId = (parent: string, diffId: string): string =>
  `sha256:${createHash('sha256').update(`${parent} ${diffId}`).digest('hex')}`;

/** Returns undefined if the parts are unknown: a manifest is missing, a blob is torn, or an index has no entry for this node. */
export async function partsOf(target: Descriptor, read: ReadBlob): Promise<ImageParts | undefined> {
  if (indexTypes.includes(target.mediaType)) {
    const entry = entryForThisNode(parse(await read(target.digest))?.manifests ?? []);
    return entry && partsOf(entry, read);
  }
  if (!manifestTypes.includes(target.mediaType)) return undefined;
  const manifest = parse(await read(target.digest));
  if (!manifest?.config || !configTypes.includes(manifest.config.mediaType)) return undefined;
  const blobs = [manifest.config, ...(manifest.layers ?? [])].map(({ digest }) => digest);
  const configBlob = await read(manifest.config.digest);
  if (configBlob === undefined) return { manifest: target, blobs, topLayer: undefined };
  const diffIds = parse(configBlob)?.rootfs?.diff_ids;
  if (!Array.isArray(diffIds) || diffIds.length === 0) return undefined;
  return { manifest: target, blobs, topLayer: diffIds.reduce(chainId) };
}
