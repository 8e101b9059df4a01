// compat(0.6.0): Keeps what that release would damage out of a cluster in which it still runs.
import {
  isFromTemplate,
  lastKubeletVersion,
  newerFieldsOf,
  resourcesWithNewerFields,
} from '../../apimachinery/balsa/newer-fields.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import type { Registry } from '../registry/registry.ts';
import { type AdmissionPlugin, type AdmissionRequest, refusal } from './admission.ts';

/** Their objects come to no harm, but only an upgraded server serves them, and only an upgraded leader acts on them. */
const newResources = [
  'clustertrustbundles.certificates.k8s.io',
  'devicetaintrules.resource.k8s.io',
  'storageversionmigrations.storagemigration.k8s.io',
];
const mostNames = 5;

const withoutIndexes = (path: string): string => path.replaceAll(/\[\d+\]/g, '');

function listed(names: readonly string[]): string {
  const more = names.length > mostNames ? ` and ${names.length - mostNames} more` : '';
  return `${names.slice(0, mostNames).join(', ')}${more}`;
}

/**
 * Only a field that the object did not have is refused, and not in what a controller makes of an accepted template. So an
 * old agent that joins later, or a node that claims to be one, stops no workload.
 */
export function olderMembers(registry: () => Registry, olderServers: () => Promise<string[]>): AdmissionPlugin[] {
  async function refuseAmongOlder(request: AdmissionRequest, paths: readonly string[]): Promise<void> {
    const nodes = registry()
      .hub.cacheOf(registry().require('', 'v1', 'nodes'))
      .list('')
      .filter((node) => (node.peek() as Node).status?.nodeInfo?.kubeletVersion === lastKubeletVersion);
    const names = new Set([...(await olderServers()), ...nodes.map(({ name }) => name)]);
    if (names.size === 0) return;
    const why = `${listed(paths)} needs Balsa 0.7.0 on every node, because 0.6.0 would drop or ignore it`;
    throw refusal(request, `${why}: first upgrade or remove ${listed([...names])}`);
  }

  const fields: AdmissionPlugin = {
    name: 'NewerFields',
    operations: ['CREATE', 'UPDATE'],
    resources: resourcesWithNewerFields,
    validate(request) {
      const { row, object, old, subresource } = request;
      if (object === undefined || !['', 'ephemeralcontainers'].includes(subresource)) return;
      if (subresource === '' && isFromTemplate(row.handle, object)) return;
      const paths = newerFieldsOf(row.handle, object);
      if (paths.length === 0) return;

      const had = new Set(old && newerFieldsOf(row.handle, old).map(withoutIndexes));
      const added = paths.filter((path) => !had.has(withoutIndexes(path)));
      return added.length === 0 ? undefined : refuseAmongOlder(request, added);
    },
  };

  const kinds: AdmissionPlugin = {
    name: 'NewerKinds',
    operations: ['CREATE'],
    resources: newResources,
    async validate({ row, warn }) {
      const names = await olderServers();
      if (names.length > 0)
        warn(`a ${row.handle.kind} has no effect on a server with Balsa 0.6.0: upgrade ${listed(names)}`);
    },
  };
  return [fields, kinds];
}
