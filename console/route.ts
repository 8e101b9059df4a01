import type { Target } from '../ctl/console/protocol.ts';

export interface Filter {
  readonly namespace: string;
  readonly search: string;
  readonly unhealthy: boolean;
}

/** Where the user is. It lives in the URL's fragment, so links, reloads and the back button work. */
export type Route =
  | { readonly view: 'overview' }
  | { readonly view: 'workloads'; readonly filter: Filter }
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
  if (view === 'workloads') {
    const text = (key: string): string => parameters.get(key) ?? '';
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

export function workloadsLink(filter: Partial<Filter> = {}): string {
  const query = new URLSearchParams(
    Object.entries(filter).flatMap(([key, value]) => (value ? [[key, String(value)]] : [])),
  );
  return `#/workloads${query.size === 0 ? '' : `?${query}`}`;
}
