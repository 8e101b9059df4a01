import {
  chmodSync,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { replaceFile } from '../../daemon/lib/replace-file.ts';

interface FileRow {
  /** In the source tree: a file, or a directory that stands for the files in it. */
  readonly from: string;
  /** Below the root of the system. */
  readonly to: string;
  readonly executable?: boolean;
}

/** A source tree that has been built; undefined when this program was installed, and its files are in place. */
export function sourceTree(program: string): string | undefined {
  const root = join(dirname(program), '..');
  return existsSync(join(root, 'deploy/files.json')) ? root : undefined;
}

const readRows = (tree: string): readonly FileRow[] =>
  JSON.parse(readFileSync(join(tree, 'deploy/files.json'), 'utf8')) as readonly FileRow[];

/** One row for each file. */
function filesOf(tree: string): readonly FileRow[] {
  return readRows(tree).flatMap((row) => {
    if (!existsSync(join(tree, row.from))) throw new Error(`${row.from} is missing: build first, with npm run build`);
    if (!statSync(join(tree, row.from)).isDirectory()) return [row];
    return readdirSync(join(tree, row.from)).map((name) => ({ from: join(row.from, name), to: join(row.to, name) }));
  });
}

/** Puts the program's files below `root`. Configuration that is there stays; a daemon that runs keeps the files it has open. */
export function placeFiles(tree: string, root: string): void {
  for (const { from, to, executable } of filesOf(tree)) {
    const target = join(root, to);
    if (to.startsWith('etc/') && existsSync(target)) continue;
    const mode = executable === true ? 0o755 : 0o644;
    // An unchanged file may have lost permissions.
    if (!replaceFile(target, readFileSync(join(tree, from)), mode, { directoryMode: 0o755 })) chmodSync(target, mode);
  }
}

/** Where systemd finds programs. */
const servicePath = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin'];

/** Has the service use `node` when systemd would find another or none, as with a Node from nvm or conda. */
export function linkNode(root: string, node: string): void {
  const link = join(root, 'usr/lib/balsa/node');
  const found = servicePath.map((directory) => join(root, directory, 'node')).find((path) => existsSync(path));
  // A file is the Debian package's own Node.
  if (lstatSync(link, { throwIfNoEntry: false })?.isFile()) return;
  rmSync(link, { force: true });
  if (found === undefined || realpathSync(found) !== realpathSync(node)) symlinkSync(node, link);
}

/** Removes what `placeFiles` has put there, but for configuration. */
export function removeFiles(root: string): void {
  for (const path of ['usr/lib/balsa', 'usr/bin/balsad', 'usr/bin/balsactl', 'lib/systemd/system/balsad.service'])
    rmSync(join(root, path), { recursive: true, force: true });
}
