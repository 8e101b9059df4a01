import manifest from '../../package.json' with { type: 'json' };

/** Balsa's own version, as nodes exchange and store it. */
export const version: string = manifest.version;

export interface SourceCommit {
  /** Empty if it is not known. */
  readonly hash: string;
  /** Whether tracked files differed from the commit. */
  readonly isDirty: boolean;
}

/** JSON that scripts/build.mjs defines in the bundles. For an object, esbuild would add an initializer to every module. */
declare const __sourceCommit: string | undefined;

/** The commit that this program was built from. */
export const commit: SourceCommit =
  typeof __sourceCommit === 'undefined' ? { hash: '', isDirty: false } : JSON.parse(__sourceCommit);

/** The text that `--version` prints: one semantic version, with the commit as its build metadata. */
export const buildVersion: string =
  commit.hash === '' ? version : `${version}+${commit.hash.slice(0, 12)}${commit.isDirty ? '.dirty' : ''}`;

/** The Kubernetes version whose API is served, as `/version` and nodes report it. */
export const kubernetesVersion = 'v1.38.0';
