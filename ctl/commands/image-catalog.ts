// Records in the cluster which build each imported name means, so that other nodes can copy and verify it.
// The builds are read from the archive here, because an agent's answer to an import could name any build.

import { PassThrough } from 'node:stream';
import { isApiError } from '../../daemon/apimachinery/api-error.ts';
import { catalogKey, importCatalog, partialImportKey } from '../../daemon/apimachinery/balsa/image-sharing.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { type ArchiveBuild, buildsInArchive } from '../../daemon/kubelet/images/archive-index.ts';
import { readArchiveFiles } from '../../daemon/kubelet/images/import-archive.ts';
import { fullImageName } from '../../daemon/kubelet/images/reference.ts';
import { apiOf } from '../client/api-client.ts';
import { isNotFound } from '../client/errors.ts';
import { serverTime } from '../client/server-clock.ts';
import type { ControlClient, ImagesClient } from '../client/services.ts';
import type { Upload } from '../cluster/image-upload.ts';
import { ifReadable, type Loss, permanent } from '../losses/report.ts';

const listTimeoutMs = 5000;

/** Takes an archive as a node does, and answers with its builds. `name`: for its one image, or empty. */
export function startArchiveScan(name: string): Upload<ArchiveBuild[]> {
  const input = new PassThrough();
  return {
    answer: readArchiveFiles(input).then((files) => buildsInArchive(files, name || undefined)),
    // The caller frees the chunk, which the reader may still hold.
    write: (chunk, done) => input.write(Buffer.from(chunk), done),
    end: () => input.end(),
    cancel: () => input.destroy(),
  };
}

const merge = (client: ControlClient, entries: readonly (readonly [string, string | null])[]) =>
  apiOf(client).patch(resources.configmaps, importCatalog, { data: Object.fromEntries(entries) }, { type: 'merge' });

async function nodesOtherThan(client: ControlClient, names: readonly string[]): Promise<string[]> {
  const nodes = await apiOf(client).items(resources.nodes);
  return nodes.map(({ metadata }) => metadata.name ?? '').filter((name) => !names.includes(name));
}

/** `isPartial`: the user chose the nodes. `reached`: the nodes that took the archive. */
export async function recordBuilds(
  client: ControlClient,
  builds: readonly ArchiveBuild[],
  { isPartial, reached }: { readonly isPartial: boolean; readonly reached: readonly string[] },
): Promise<void> {
  const missedBy = isPartial ? undefined : await nodesOtherThan(client, reached);
  // This time is compared with those of the missed nodes' own imports, and this machine's clock may be wrong.
  const importedAt = serverTime();
  const keyOf = isPartial ? partialImportKey : catalogKey;
  const added = builds.map(
    ({ name, architecture, ids }) =>
      [keyOf(name, architecture), JSON.stringify({ name, ids, importedAt, missedBy })] as const,
  );
  const outdated = builds.map(({ name, architecture }) => [partialImportKey(name, architecture), null] as const);
  const entries = isPartial ? added : [...outdated, ...added];

  const first = { apiVersion: 'v1', kind: 'ConfigMap', metadata: importCatalog, data: Object.fromEntries(added) };
  try {
    await merge(client, entries);
  } catch (error) {
    if (!isNotFound(error)) throw error;
    try {
      await apiOf(client).create(resources.configmaps, first);
    } catch (failure) {
      // Another import has created the catalog meanwhile.
      if (!isApiError(failure, 'AlreadyExists')) throw failure;
      await merge(client, entries);
    }
  }
}

/** A node that does not answer may have the import. */
export async function mayStillBeImported(control: ControlClient, client: ImagesClient, name: string): Promise<boolean> {
  const nodes = await apiOf(control).items(resources.nodes);
  const answers = nodes.map(({ metadata: { name: node = '' } }) =>
    client.list({ node }, { timeoutMs: listTimeoutMs }).then(
      ({ images }) => images.some((image) => image.imported && image.name === fullImageName(name)),
      () => true,
    ),
  );
  return (await Promise.all(answers)).includes(true);
}

/** Names the imported images of which no node but the `chosen` ones shows a copy. */
export async function lastCopyLosses(
  { control, images }: { readonly control: ControlClient; readonly images: ImagesClient },
  names: readonly string[],
  chosen: readonly string[],
): Promise<Loss[]> {
  const wanted = names.map(fullImageName);
  const importsOn = async (node: string, timeoutMs?: number) => {
    const answer = await images.list({ node }, { timeoutMs });
    return answer.images.filter(({ name, imported }) => imported && wanted.includes(name));
  };

  // A chosen node that cannot list its images cannot remove them either, and the removal says so.
  const removed = (await Promise.all(chosen.map((node) => importsOn(node).catch(() => [])))).flat();
  if (removed.length === 0) return [];

  const others = (await ifReadable(nodesOtherThan(control, chosen))) ?? [];
  const kept = (await Promise.all(others.map((node) => importsOn(node, listTimeoutMs).catch(() => [])))).flat();
  const lost = removed.filter(({ name, id }) => !kept.some((copy) => copy.name === name && copy.id === id));
  return [...new Set(lost.map(({ name }) => name))].map((name) =>
    permanent(`${name} was imported, and no node keeps a copy: only its archive can bring it back`),
  );
}

export async function forgetBuilds(client: ControlClient, name: string): Promise<void> {
  try {
    const { data = {} } = await apiOf(client).get(resources.configmaps, importCatalog);
    const prefix = catalogKey(fullImageName(name) ?? name, '');
    const keys = Object.keys(data).filter((key) => key.startsWith(prefix));
    const removals = keys.map((key) => [key, null] as const);
    if (removals.length > 0) await merge(client, removals);
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
}
