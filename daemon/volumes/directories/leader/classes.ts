import { isAbsolute, resolve } from 'node:path';
import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { Node } from '../../../apimachinery/types/core-v1.ts';
import { nodes, storageclasses } from '../../../apimachinery/types/resources.ts';
import type { StorageClass } from '../../../apimachinery/types/storage-v1.ts';
import { classPathsAnnotation, freeSpaceAnnotation } from '../rules/free-space.ts';
import { classDirectoryOf, isLocalPathClass } from '../rules/volume.ts';
import type { ProvisionerContext } from './provisioner-context.ts';

/** The most class paths on a Node. The limit keeps the object small, and the measurements few. */
const maxPaths = 32;

function pathsOf(classes: readonly StorageClass[]): string | undefined {
  const paths = classes
    .filter(isLocalPathClass)
    .map((storageClass) => classDirectoryOf(storageClass) ?? '')
    .filter((path) => isAbsolute(path) && path.length <= 512 && !path.includes('\0'))
    .map((path) => resolve(path));
  return paths.length === 0 ? undefined : JSON.stringify([...new Set(paths)].sort().slice(0, maxPaths));
}

/** Writes the `path` of each local-path class to the Nodes that report free space, because nodes may not read StorageClasses. */
export function tellClassPaths(context: ProvisionerContext): void {
  let wanted: string | undefined;
  const isBehind = ({ metadata: { annotations } }: Node): boolean =>
    annotations?.[freeSpaceAnnotation] !== undefined && annotations[classPathsAnnotation] !== wanted;
  const queue = context.reconciler('local_path_classes', 1, async (name) => {
    const node = nodeInformer.lister.get(name);
    if (node === undefined || !isBehind(node)) return;
    const patch = { metadata: { annotations: { [classPathsAnnotation]: wanted ?? null } } };
    await unlessNotFound(context.client.patch(nodes, { name }, patch, { type: 'merge' }));
  });
  const nodeChanged = (node: Node): void => {
    if (isBehind(node)) queue.add(node.metadata.name ?? '');
  };
  const nodeInformer = context.watch(nodes, { onAdd: nodeChanged, onUpdate: nodeChanged });
  const classes = context.informer(storageclasses);
  const classChanged = (): void => {
    wanted = pathsOf(classes.lister.list());
    for (const node of nodeInformer.lister.list()) nodeChanged(node);
  };
  context.watch(storageclasses, { onAdd: classChanged, onUpdate: classChanged, onDelete: classChanged });
}
