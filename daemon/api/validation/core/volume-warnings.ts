import { parseQuantity } from '../../../apimachinery/quantity.ts';
import type { KeyToPath, PersistentVolumeClaimSpec, Volume } from '../../../apimachinery/types/core-v1.ts';

/** Volumes that were part of upstream once. */
const deprecated: Readonly<Record<string, string>> = {
  photonPersistentDisk: 'deprecated in v1.11, non-functional in v1.16+',
  gitRepo: 'deprecated in v1.11, and disabled by default in v1.33+',
  scaleIO: 'deprecated in v1.16, non-functional in v1.22+',
  flocker: 'deprecated in v1.22, non-functional in v1.25+',
  storageos: 'deprecated in v1.22, non-functional in v1.25+',
  quobyte: 'deprecated in v1.22, non-functional in v1.25+',
  glusterfs: 'deprecated in v1.25, non-functional in v1.26+',
  cephfs: 'deprecated in v1.28, non-functional in v1.31+',
  rbd: 'deprecated in v1.28, non-functional in v1.31+',
};

/** `source`: a volume of a pod, or the spec of a persistent one, which is the field `at`. */
export function warnOfSource(source: object, at: string): string[] {
  return Object.keys(source).flatMap((name) => {
    const shown = name === 'storageos' ? 'storageOS' : name;
    return deprecated[name] === undefined ? [] : [`${at}.${shown}: ${deprecated[name]}`];
  });
}

/** Bytes come in whole numbers only. */
export function warnOfFraction(quantity: string | undefined, at: string): string[] {
  if (!quantity?.endsWith('m') || parseQuantity(quantity).milliValue() % 1000n === 0n) return [];
  return [`${at}: fractional byte value "${parseQuantity(quantity)}" is invalid, must be an integer`];
}

export function warnOfClaim(spec: PersistentVolumeClaimSpec | undefined, at: string): string[] {
  return (['requests', 'limits'] as const).flatMap((list) =>
    warnOfFraction(spec?.resources?.[list]?.['storage'], `${at}.resources.${list}[storage]`),
  );
}

/** A file that a volume holds, and what it is from where a volume has several sources. */
interface HeldFile {
  readonly path: string;
  readonly source?: string;
}

const shownFile = ({ path, source }: HeldFile) => JSON.stringify(path) + (source === undefined ? '' : ` (${source})`);
const filesOf = (items: readonly Pick<KeyToPath, 'path'>[] | undefined, source?: string): HeldFile[] =>
  (items ?? []).map(({ path }) => (source === undefined ? { path } : { path, source }));
const fileAt = (path: string | undefined, source: string): HeldFile[] => (path ? [{ path, source }] : []);
const quoted = (what: string, name = '') => `${what} ${JSON.stringify(name)}`;

/** The most paths that are checked for overlaps. The check is quadratic, and a response holds only a few warnings. */
const mostCompared = 200;
const mostOverlaps = 50;

/** Files of a volume of which one hides another, or lies where the other is a directory. */
export function warnOfOverlaps({ name, configMap, secret, downwardAPI, projected }: Volume): string[] {
  const warnings: string[] = [];
  const compare = (files: readonly HeldFile[], what: string): void => {
    const trimmed = files
      .slice(0, mostCompared)
      .map((file) => ({ ...file, path: file.path.replace(/(?<!\/)\/+$/, '') }));
    for (const [index, file] of trimmed.entries()) {
      for (const other of trimmed.slice(0, index)) {
        const [a, b] = [`${file.path}/`, `${other.path}/`];
        if (a === '/' || b === '/' || !(a.startsWith(b) || b.startsWith(a))) continue;
        if (warnings.length >= mostOverlaps) return;
        warnings.push(`volume "${name}" (${what}): overlapping paths: ${shownFile(file)} with ${shownFile(other)}`);
      }
    }
  };
  compare(filesOf(configMap?.items), quoted('ConfigMap', configMap?.name));
  compare(filesOf(secret?.items), quoted('Secret', secret?.secretName));
  compare(filesOf(downwardAPI?.items), 'DownwardAPI');
  const files = (projected?.sources ?? []).flatMap((source) => {
    if (Object.keys(source).length === 0) warnings.push(`volume "${name}" (Projected) has no sources provided`);
    const { serviceAccountToken: token, clusterTrustBundle: bundle, podCertificate: certificate } = source;
    return [
      ...filesOf(source.configMap?.items, quoted('ConfigMap', source.configMap?.name)),
      ...filesOf(source.secret?.items, quoted('Secret', source.secret?.name)),
      ...filesOf(source.downwardAPI?.items, 'DownwardAPI'),
      ...filesOf(token && [token], 'ServiceAccountToken'),
      ...filesOf(bundle && [bundle], quoted('ClusterTrustBundle', bundle?.name ?? bundle?.signerName)),
      ...fileAt(certificate?.certificateChainPath, 'PodCertificate chain'),
      ...fileAt(certificate?.keyPath, 'PodCertificate key'),
      ...fileAt(certificate?.credentialBundlePath, 'PodCertificate credential bundle'),
    ];
  });
  compare(files, 'Projected');
  return warnings;
}
