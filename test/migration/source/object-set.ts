import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';

/** `apps/v1, Kind=Deployment`, or `/v1, Kind=Service`. */
export const gvkOf = ({ apiVersion = '', kind }: KubernetesObject): string =>
  `${apiVersion.includes('/') ? '' : '/'}${apiVersion}, Kind=${kind}`;

/** Returns the objects with the marks that wrangler, the library of k3s's controllers, gives to those of one owner. */
export function inObjectSet(owner: KubernetesObject, objects: readonly KubernetesObject[], id = ''): object[] {
  const marks = {
    'objectset.rio.cattle.io/id': id,
    'objectset.rio.cattle.io/owner-gvk': gvkOf(owner),
    'objectset.rio.cattle.io/owner-name': owner.metadata?.name,
    'objectset.rio.cattle.io/owner-namespace': owner.metadata?.namespace,
  };
  const hash = createHash('sha1').update(Object.values(marks).join('')).digest('hex');
  return objects.map((object) => {
    const applied = gzipSync(JSON.stringify(object)).toString('base64').replace(/=+$/, '');
    const labels = { ...object.metadata?.labels, 'objectset.rio.cattle.io/hash': hash };
    const annotations = { ...object.metadata?.annotations, ...marks, 'objectset.rio.cattle.io/applied': applied };
    return { ...object, metadata: { ...object.metadata, labels, annotations } };
  });
}
