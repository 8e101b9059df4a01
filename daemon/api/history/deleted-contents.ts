// The names of what was deleted in a namespace, or of a CRD's kind. Their states are in their own histories.
import type { DeletedContents, DeletedObject } from '../../apimachinery/balsa/history.ts';
import { integerParameter } from '../http/options.ts';
import type { HandlerContext } from '../http/resource-handler.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { badRequest, forbidden } from '../status-errors.ts';
import type { HistoryParts } from './history-handler.ts';
import { encodeRecords, peerRecords } from './peers.ts';
import type { Records } from './recorder.ts';
import type { Position } from './segment.ts';
import { coverageOf } from './timeline.ts';

type GroupResource = Pick<DeletedObject, 'group' | 'resource'>;

const qualified = ({ group, resource }: GroupResource): string => (group === '' ? resource : `${resource}.${group}`);

/** Returns a function that names the object of a store key. A storage that no row has is `<group>/<plural>` of a deleted CRD. */
function keyParser({ rows, hub }: HistoryParts['registry']): (key: string) => DeletedObject {
  // The stored version loses no field, so it is set last.
  const ordered = [...rows, ...rows.filter((row) => hub.cacheOf(row).row.handle.version === row.handle.version)];
  const handles = new Map(ordered.map(({ storage, handle }) => [storage, handle]));
  return (key) => {
    const parts = Buffer.from(key, 'latin1').toString().split('/');
    const storage = parts.splice(0, handles.has(parts[0]!) ? 1 : 2);
    const [name = '', namespace = ''] = parts.reverse();
    const handle = handles.get(storage.join('/'));
    if (handle === undefined) return { group: storage[0]!, resource: storage[1] ?? '', namespace, name };
    const { group, resource, version, kind } = handle;
    return { group, resource, served: { version, kind }, namespace, name };
  };
}

interface Container {
  readonly resources: readonly GroupResource[];
  holds(object: DeletedObject): boolean;
}

function containerOf(row: ResourceDescriptor, name: string, rows: readonly ResourceDescriptor[]): Container {
  if (row.storage === 'namespaces') {
    const resources = rows.map(({ handle }) => handle).filter(({ namespaced }) => namespaced);
    return { resources, holds: ({ namespace }) => namespace === name };
  }
  if (row.storage !== 'apiextensions.k8s.io/customresourcedefinitions')
    throw badRequest('history=deleted is for namespaces and CRDs');
  const [resource = '', ...group] = name.split('.');
  return { resources: [{ resource, group: group.join('.') }], holds: (object) => qualified(object) === name };
}

function warningsOf(records: readonly Records[], after: Position, before: number): string[] {
  const { start, gaps } = coverageOf(records.flatMap(({ spans }) => spans));
  const isInPeriod = ({ revision, at }: Position): boolean => revision > after.revision && at > after.at;
  const hasGap =
    start === undefined || isInPeriod(start) || gaps.some(({ from, to }) => from.revision < before && isInPeriod(to));
  const gap = 'a part of that period is not in the history, so objects may be missing';
  return [...records.flatMap(({ warnings }) => warnings), ...(hasGap ? [gap] : [])];
}

/** Answers `?history=deleted`. A name takes the right to `list` its resource in all namespaces. */
export async function deletedContents(
  { recorder, registry, authorizer, peers }: HistoryParts,
  { info, request, identity }: HandlerContext,
  row: ResourceDescriptor,
): Promise<string> {
  const [revision, before, at = 0] = ['after', 'before', 'afterTime'].map((name) => integerParameter(info.query, name));
  if (revision === undefined || before === undefined) throw badRequest('history=deleted needs after and before');
  const container = containerOf(row, request.name, registry.rows);
  const rights = new Map<string, boolean>();
  const mayList = async ({ group, resource }: GroupResource): Promise<boolean> => {
    const key = qualified({ group, resource });
    const all = { ...request, group, resource, namespace: '', name: '' };
    if (!rights.has(key)) rights.set(key, await authorizer.allows({ identity, verb: 'list', resource: all }));
    return rights.get(key)!;
  };
  if (!(await Promise.all(container.resources.map(mayList))).includes(true))
    throw forbidden(
      request,
      request.name,
      'reading its deleted objects takes the right to list them in all namespaces',
    );

  const parse = keyParser(registry);
  const after = { revision, at };
  const own = await recorder.deletions((key) => container.holds(parse(key)), after, before);
  if (info.query.has('records') && identity.groups.includes('system:masters')) return encodeRecords(own);
  const query = `history=deleted&records=true&after=${revision}&afterTime=${at}&before=${before}`;
  const records = [own, ...(await peerRecords(peers, `${info.path}?${query}`))];

  const warnings = new Set(warningsOf(records, after, before));
  const items: DeletedObject[] = [];
  for (const key of new Set(records.flatMap(({ entries }) => entries.map((entry) => entry.key)).sort())) {
    const object = parse(key);
    if (await mayList(object)) items.push(object);
    else warnings.add(`${qualified(object)} are left out: you may not list them in all namespaces`);
  }
  return JSON.stringify({ kind: 'DeletedContents', items, warnings: [...warnings] } satisfies DeletedContents);
}
