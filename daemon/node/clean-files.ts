// The files in a data directory that balsad could not recreate after `--clean`.

import { lstatSync, readdirSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { makeDurableDirectory, renameDurably } from '../lib/replace-file.ts';
import { foreignPkiFiles, suppliedCaFiles } from '../pki/foreign-files.ts';
import { timeInName } from '../snapshots/snapshot-directory.ts';
import { ownEntries } from './data-directory.ts';

/** balsad's entries in those of its directories that may also hold the administrator's. `pki/` has its own list. */
const ownEntriesIn: Readonly<Record<string, RegExp>> = {
  containerd: /^(root|crun|exit-codes|config\.toml|containerd\.log(\.\d)?|last-good-drop-ins\.json)(\.new)?$/,
  kubelet:
    /^(pods|plugins|plugins_registry|device-plugins|pod-resources|write-check|copy-marker|image-(pulls|imports)|local-(path-\w+|volumes)|(image-layers|(imported|pulled)-images|prepared-claims)\.json)(\.new)?$/,
  cni: /^(networks|net\.d|wireguard\.(key|conf))(\.new)?$/,
  logs: /^(pods|containers)$/,
};

/** balsad writes these, but each may be the only copy of a cluster's data. */
const backups = /^(snapshots|replaced-[\w.-]+)$/;
/** balsad or mkfs makes these empty. */
const madeEmpty = /^(manifests|images|snapshots|certs\.d|config\.toml\.d|lost\+found)$/;

const notes: readonly (readonly [RegExp, string])[] = [
  [/^manifests$/, 'a server that starts here applies them, in whichever cluster'],
  [/^snapshots$/, "with the cluster's keys and Secrets"],
  [/^replaced-/, 'keys or a store that were moved aside'],
];

export interface AdministratorFiles {
  /** The administrator's files and directories, and backups. */
  readonly files: readonly string[];
  /** CAs that the administrator has supplied. In `pki/` they would sign for the next cluster, or be overwritten by a join. */
  readonly cas: readonly string[];
  /** Links in the place of balsad's directories. What they lead to is never touched. */
  readonly links: readonly string[];
}

const entryAt = (path: string) => lstatSync(path, { throwIfNoEntry: false });

/** `root`: the real path of the data directory. Returns absolute paths. */
export function findAdministratorFiles(root: string): AdministratorFiles {
  if (entryAt(root) === undefined) return { files: [], cas: [], links: [] };
  const top = readdirSync(root, { withFileTypes: true });
  // Another disk that is mounted here is unmounted, never emptied.
  const isHere = (name: string): boolean =>
    top.some((entry) => entry.name === name && entry.isDirectory()) &&
    statSync(join(root, name)).dev === statSync(root).dev;
  const names = [
    ...top.map(({ name }) => name).filter((name) => backups.test(name) || !ownEntries.test(name)),
    ...(isHere('pki') ? foreignPkiFiles(root) : []),
    ...Object.entries(ownEntriesIn)
      .filter(([directory]) => isHere(directory))
      .flatMap(([directory, own]) =>
        readdirSync(join(root, directory)).flatMap((name) => (own.test(name) ? [] : join(directory, name))),
      ),
  ];
  const isUnused = (path: string): boolean =>
    madeEmpty.test(basename(path)) && entryAt(path)?.isDirectory() === true && readdirSync(path).length === 0;
  const absolute = (paths: readonly string[]): string[] => paths.map((name) => join(root, name)).sort();
  const links = top.filter((entry) => entry.isSymbolicLink() && entry.name !== 'local-path').map(({ name }) => name);
  return {
    files: absolute(names).filter((path) => !isUnused(path)),
    cas: absolute(isHere('pki') ? suppliedCaFiles(root) : []),
    links: absolute(links.filter((name) => !names.includes(name))),
  };
}

/** Moves CAs out of `pki/`. Returns the directory that has them, if there are any. */
export function moveCasAside(root: string, cas: readonly string[]): string[] {
  const keptIn = join(root, `replaced-${timeInName(new Date())}`);
  for (const path of cas) {
    const target = keptIn + path.slice(root.length);
    makeDurableDirectory(dirname(target), 0o700);
    renameDurably(path, target);
  }
  return cas.length === 0 ? [] : [keptIn];
}

export interface FilePlan {
  readonly kept: readonly string[];
  readonly movedAside: readonly string[];
  readonly deleted: readonly string[];
  readonly links: readonly string[];
}

const headings: Readonly<Record<keyof FilePlan, string>> = {
  kept: 'These files are kept',
  movedAside: 'Your CA moves to replaced-<time>/pki. For a new cluster to use it, move it back',
  links: 'These links are removed, but not what they lead to',
  deleted: '--clean deletes these files (--keep-volumes keeps them)',
};

function describe(path: string): string {
  const note = notes.find(([name]) => name.test(basename(path)))?.[1];
  return `  ${path.replace(/\p{Cc}/gu, '?')}${note === undefined ? '' : ` (${note})`}\n`;
}

export const describeFilePlan = (plan: FilePlan): string =>
  Object.entries(headings)
    .map(([kind, heading]) => {
      const paths = plan[kind as keyof FilePlan];
      return paths.length === 0 ? '' : `${heading}:\n${paths.map(describe).join('')}`;
    })
    .join('');
