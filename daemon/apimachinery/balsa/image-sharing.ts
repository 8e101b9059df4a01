// What balsactl, servers and kubelets exchange so that a node gets an image from another node.
import { createHash } from 'node:crypto';

/** On a server: takes a kubelet's POST of an `ImageQuery`, and answers with a `FoundImage` or with the blob. */
export const imageRelayPath = '/balsa-image-relay';

/** The ConfigMap in which `balsactl image import` records a `RecordedImport` for each name and architecture. */
export const importCatalog = { namespace: 'kube-system', name: 'balsa-imported-images' };

export const catalogKey = (image: string, architecture: string): string =>
  `${createHash('sha256').update(image).digest('hex').slice(0, 32)}.${architecture}`;

/** The key of the last import with `--node`. An import to all nodes removes that entry. */
export const partialImportKey = (image: string, architecture: string): string =>
  `${catalogKey(image, architecture)}.partial`;

export interface ImportedBuild {
  /** The digests of its configs. An archive may have several variants for one architecture. */
  readonly ids: readonly string[];
  /** Milliseconds since 1970. 0 for an import by a release up to 0.4.0. */
  readonly importedAt: number;
  /** The node has it from another node. Nobody chose it for this node, so it follows later imports. */
  readonly isCopy?: boolean | undefined;
}

export interface RecordedImport extends ImportedBuild {
  /** The nodes that an import to all nodes did not reach. */
  readonly missedBy?: readonly string[];
}

/** A kubelet's answer about one image name. An agent's answer may be a lie. */
export interface ImageOffer {
  readonly id: string;
  /** The manifest or index. Absent if the node's runtime cannot send images. */
  readonly target?: { readonly mediaType: string; readonly digest: string } | undefined;
  /** Absent for a pulled image. */
  readonly importedAt?: number | undefined;
  readonly isCopy?: boolean | undefined;
  /** Who may use it, as in the kubelet's pull records. */
  readonly grants: readonly string[];
}

export interface ImageQuery {
  /** A pod of the asking node that uses the image. */
  readonly pod: { readonly namespace: string; readonly name: string };
  /** The full name. */
  readonly image: string;
  /** Set when asking for a pulled image: the hashes of the pod's and the node's logins for its registry. */
  readonly logins?: readonly string[];
  /** What that name means on the asking node. A pulled image has no `ids`, and the time 0. */
  readonly own?: ImportedBuild | undefined;
  readonly blob?: { readonly node: string; readonly digest: string };
}

export interface ImageSource {
  readonly node: string;
  readonly target: NonNullable<ImageOffer['target']>;
  /** Those of the offer's grants that the pod has. */
  readonly grants: readonly string[];
}

/** Without `ids`, the digest in the image's name decides the content, or there are no sources. */
export interface FoundImage extends Partial<ImportedBuild> {
  /** The import was for other nodes, so a registry that has the name comes first. */
  readonly isPartial?: boolean;
  readonly sources: readonly ImageSource[];
  /** Why other nodes are no source. */
  readonly problems: readonly string[];
}
