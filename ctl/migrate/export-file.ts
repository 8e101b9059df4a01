// The file of `migrate export`: lines of JSON in gzip, whose checksum finds a file that was cut short.
import { readFileSync, statSync } from 'node:fs';
import { gunzipSync, gzipSync } from 'node:zlib';
import { parseExact, stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import { resourceName } from '../../daemon/client/resource-path.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { replaceFile } from '../../daemon/lib/replace-file.ts';

export type Distribution = 'k3s' | 'k0s' | 'MicroK8s' | 'kubeadm' | 'Kubernetes';

export type ResourceType = Pick<Resource, 'group' | 'version' | 'resource' | 'kind' | 'namespaced'>;

export interface ExportedResource {
  /** A custom resource is in its storage version, if that is served. */
  readonly type: ResourceType;
  /** As the source listed them, each with `apiVersion` and `kind`. */
  readonly objects: readonly KubernetesObject[];
}

export interface Source {
  readonly distribution: Distribution;
  /** Such as `v1.34.3+k3s1`. */
  readonly version: string;
  readonly server: string;
  /** The UID of the namespace kube-system. */
  readonly clusterUid: string;
  readonly exportedAt: string;
}

/** Values of Balsa's options of the same names. */
export interface ClusterSettings {
  readonly serviceCidr: string;
  /** Undefined if the old cluster does not reveal the range. */
  readonly podCidr?: string | undefined;
  readonly clusterDns?: string | undefined;
  readonly clusterDomain: string;
  readonly nodePortRange: string;
}

export interface ClusterExport {
  readonly source: Source;
  readonly settings: ClusterSettings;
  /** The charts that k3s serves itself, in base64, by the `<namespace>/<name>` of their HelmChart. */
  readonly charts: Readonly<Record<string, string>>;
  /** The resources that have objects. */
  readonly resources: readonly ExportedResource[];
}

/** Such as `Deployment shop/web`. */
export function describeObject({ kind, metadata }: KubernetesObject): string {
  return `${kind} ${metadata?.namespace === undefined ? '' : `${metadata.namespace}/`}${metadata?.name}`;
}

export function objectsOf<T extends KubernetesObject>(
  { resources }: Pick<ClusterExport, 'resources'>,
  handle: Pick<Resource<T>, 'resource' | 'group' | '__object'>,
): readonly T[] {
  return (resources.find(({ type }) => resourceName(type) === resourceName(handle))?.objects ?? []) as T[];
}

const format = 1;

type Header = Omit<ClusterExport, 'resources'> & { readonly balsaExport?: number };
/** Objects follow their type. */
type Line = { readonly type: ResourceType } | { readonly object: KubernetesObject };

/** A whole export may be longer than a string can be. */
function* linesOf(bytes: Buffer): Generator<unknown, undefined> {
  for (let start = 0, end = bytes.indexOf('\n'); end >= 0; start = end + 1, end = bytes.indexOf('\n', start))
    yield parseExact(bytes.toString('utf8', start, end));
}

function parseExport(compressed: Buffer): ClusterExport & { readonly balsaExport: number } {
  const lines = linesOf(gunzipSync(compressed));
  const { balsaExport, ...header } = (lines.next().value ?? {}) as Header;
  if (balsaExport === undefined) throw new Error('it has other content');
  const resources: { type: ResourceType; objects: KubernetesObject[] }[] = [];
  if (balsaExport === format)
    for (const line of lines as Iterable<Line>)
      if ('type' in line) resources.push({ type: line.type, objects: [] });
      else resources.at(-1)!.objects.push(line.object);
  return { ...header, balsaExport, resources };
}

/** Throws an Error that names the file and the way out. */
export function readExport(path: string): ClusterExport {
  const compressed = readFileSync(path);
  let parsed: ReturnType<typeof parseExport>;
  try {
    parsed = parseExport(compressed);
  } catch (error) {
    throw new Error(
      `${path} is not a whole file of "balsactl migrate export" (${errorMessage(error)}): copy or export it again`,
    );
  }
  const { balsaExport, ...exported } = parsed;
  if (balsaExport !== format) throw new Error(`${path} was exported by a later release: use that release's balsactl`);
  return exported;
}

/** Only an earlier export of the same cluster may be replaced. */
function checkReplaceable(path: string, clusterUid: string): void {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined || (found.isFile() && found.size === 0)) return;
  const refusal = (what: string, cause?: unknown): Error =>
    new Error(`${path} exists, and is ${what}: name another file`, { cause });
  if (!found.isFile()) throw refusal('not a file');
  let earlier: ClusterExport;
  try {
    earlier = readExport(path);
  } catch (error) {
    throw refusal('not an export that can be read', error);
  }
  if (earlier.source.clusterUid !== clusterUid) throw refusal('the export of another cluster');
}

/** The file holds Secrets, so only its owner can read it. */
export function writeExport(path: string, { resources, ...header }: ClusterExport): void {
  checkReplaceable(path, header.source.clusterUid);
  const lines = [
    { balsaExport: format, ...header },
    ...resources.flatMap(({ type, objects }) => [{ type }, ...objects.map((object) => ({ object }))]),
  ];
  const bytes = Buffer.concat(lines.map((line) => Buffer.from(`${stringifyExact(line)}\n`)));
  replaceFile(path, gzipSync(bytes), 0o600, { draft: `${path}.${process.pid}.new` });
}
