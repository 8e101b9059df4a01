import type { Target } from '../ctl/console/protocol.ts';

export interface Filter {
  readonly namespace: string;
  readonly search: string;
  readonly unhealthy: boolean;
}

export interface ListFilter {
  readonly kind: string;
  readonly namespace: string;
  readonly search: string;
}

/** Where the user is. It lives in the URL's fragment, so links, reloads and the back button work. */
export type Route =
  | { readonly view: 'overview' }
  | { readonly view: 'workloads'; readonly filter: Filter }
  | { readonly view: 'resources'; readonly filter: ListFilter }
  | { readonly view: 'object'; readonly target: Target; readonly tab: string };

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part; // A stray "%" stands for itself.
  }
}

export function parseRoute(hash: string): Route {
  const [path = '', query = ''] = hash.replace(/^#\/?/, '').split('?');
  const [view, kind, namespace, name, tab = ''] = path.split('/').map(decoded);
  const parameters = new URLSearchParams(query);
  const text = (key: string): string => parameters.get(key) ?? '';
  if (view === 'resources')
    return { view, filter: { kind: kind || 'Pod', namespace: text('namespace'), search: text('search') } };
  if (view === 'workloads') {
    return {
      view,
      filter: { namespace: text('namespace'), search: text('search'), unhealthy: text('unhealthy') !== '' },
    };
  }
  if (view === 'object' && kind && namespace && name)
    return { view, target: { kind, namespace: namespace === '-' ? '' : namespace, name }, tab };
  return { view: 'overview' };
}

export const objectLink = ({ kind, namespace, name }: Target, tab = ''): string =>
  `#/object/${[kind, namespace || '-', name, ...(tab ? [tab] : [])].map(encodeURIComponent).join('/')}`;

function queryOf(filter: object): string {
  const query = new URLSearchParams(
    Object.entries(filter).flatMap(([key, value]) => (value ? [[key, String(value)]] : [])),
  );
  return query.size === 0 ? '' : `?${query}`;
}

export const workloadsLink = (filter: Partial<Filter> = {}): string => `#/workloads${queryOf(filter)}`;

export const resourcesLink = ({ kind = 'Pod', ...filter }: Partial<ListFilter> = {}): string =>
  `#/resources/${encodeURIComponent(kind)}${queryOf(filter)}`;

/** Navigates without an entry in the browser's history, as for each letter of a search. */
export function replaceRoute(link: string): void {
  history.replaceState(null, '', link);
  dispatchEvent(new HashChangeEvent('hashchange'));
}
