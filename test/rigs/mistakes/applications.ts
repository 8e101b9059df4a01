// The applications, whose manifests are in applications/. All that one contains is needed by its topmost object.
import { readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import type { Resource } from '../../../daemon/apimachinery/resource.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';

// biome-ignore lint/suspicious/noExplicitAny: a manifest with a mistake has no type
export type Manifest = any;

export interface Request {
  /** `<host>` of an Ingress, without its namespace and domain, or `service/<name>`. */
  readonly to: string;
  readonly isTls?: boolean;
  readonly path: string;
  /** The last tier, which signs the answer. */
  readonly program: string;
}

export interface Application {
  readonly name: string;
  /** What `why` is asked about. */
  readonly top: string;
  readonly requests: readonly Request[];
}

export const applications: readonly Application[] = [
  {
    name: 'shop',
    top: 'ingress/shop',
    requests: [
      { to: 'shop', isTls: true, path: '/', program: 'api' },
      { to: 'admin', isTls: true, path: '/', program: 'admin' },
    ],
  },
  { name: 'wiki', top: 'service/wiki-server', requests: [{ to: 'service/wiki-server', path: '/', program: 'wiki' }] },
  {
    name: 'dashboard',
    top: 'deployment/dashboard-ui',
    requests: [{ to: 'service/dashboard-ui', path: '/', program: 'exporter' }],
  },
  { name: 'backup', top: 'cronjob/backup', requests: [] },
  {
    name: 'registry',
    top: 'release/registry',
    requests: [
      { to: 'registry', path: '/', program: 'core' },
      { to: 'registry', path: '/api/', program: 'core' },
    ],
  },
];

export const isRelease = ({ top }: Application): boolean => top.startsWith('release/');
export const hostOf = ({ to }: Request, namespace: string): string => `${to}-${namespace}.example.test`;

export function manifestsOf({ name }: Application, namespace: string): Manifest[] {
  const text = readFileSync(new URL(`applications/${name}.yaml`, import.meta.url), 'utf8');
  // JSON gives each alias a copy of its own.
  return JSON.parse(JSON.stringify(parseAllDocuments(text.replaceAll('$NAMESPACE', namespace))));
}

/** `<kind>/<name>` */
export const idOf = ({ kind, metadata }: Manifest): string => `${kind.toLowerCase()}/${metadata.name}`;

export const resourceOf = ({ apiVersion, kind }: Manifest): Resource =>
  Object.values(resources).find(
    (resource) => resource.kind === kind && [resource.group, resource.version].filter(Boolean).join('/') === apiVersion,
  );

export const templateOf = ({ spec }: Manifest): Manifest | undefined => (spec?.jobTemplate?.spec ?? spec)?.template;

/** The kinds that keep pods running. */
export const isServer = ({ kind }: Manifest): boolean => ['Deployment', 'StatefulSet', 'DaemonSet'].includes(kind);
