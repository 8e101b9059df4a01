// Merges the extents of the files in a file-backed volume, while its pods run.
//
// A reflink copy takes time for each extent, and each page that a database overwrites during a backup adds two extents.
// Without this, every backup would freeze the pods for longer than the last. xfs_fsr is no help, because it skips a
// file that is being written.
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { programDirectories } from '../../../lib/program-path.ts';
import { blocksLinks, mountsDirectory, wrapperFor } from '../../backups/node/reading/private-mount.ts';
import { runCopyProgram, shell, succeeded } from '../../operations/node/copy/copy-program.ts';

/** So many extents are cloned in about a fifth of a second. */
const toleratedExtents = 10_000;
/** A file is rewritten in pieces. The pods' reads and writes of that file wait while one piece is compared. */
const pieceBytes = 8 * 2 ** 20;
/** A piece with at most so many extents stays as it is. */
const extentsPerPiece = 4;
/** Bound the work before one backup. The next backup goes on. */
const [maxFiles, maxPiecesPerFile] = [1000, 8192];
const sectorBytes = 512;
const sharedFlag = 0x2000;

/** Opens the file with the inode `$1` as descriptor 4, so that no name of a pod's choice reaches xfs_io's parser. */
const openFile = `file=$(find files -ignore_readdir_race -inum "$1" -type f -print -quit)
[ -f "$file" ] || exit 0
exec 4<"$file"`;

/**
 * Copies each piece to the new file `$2`, and has the kernel deduplicate the two. The kernel gives the pod's file the
 * copy's blocks only if the bytes are still equal, so no write is lost. The file's times do not change.
 */
const rewritePieces = `${openFile}
copy=$2; shift 2
for offset; do
  length=$(( $(stat -Lc %s /proc/self/fd/4) / 4096 * 4096 - offset ))
  [ "$length" -gt 0 ] || break
  [ "$length" -le ${pieceBytes} ] || length=${pieceBytes}
  xfs_io -f -t -c "falloc 0 $length" -c "sendfile -i /proc/self/fd/4 $offset $length" "$copy"
  xfs_io -r -c "dedupe $copy 0 $offset $length" /proc/self/fd/4 2>&1 || :
done
rm -f "$copy"`;

/** Runs a script in the root of the image. `onLine` gets what it writes to descriptor 3. */
type Run = (script: string, args: readonly string[], onLine?: (line: string) => void) => Promise<void>;

/** Returns the inodes of the files with the most needless extents, or none if the volume has few in all. */
async function fragmentedInodes(run: Run): Promise<string[]> {
  const files: { inode: string; excess: number }[] = [];
  let [inode, size] = ['', 0];
  await run('xfs_io -r -c bulkstat . >&3', [], (line) => {
    const [field, value = ''] = line.trim().split(' = ');
    if (field === 'bs_ino') inode = value;
    if (field === 'bs_size') size = Number(value);
    // Depending on the kernel, either of these may be 0.
    if (field !== 'bs_extents' && field !== 'bs_extents64') return;

    const excess = Number(value) - Math.ceil(size / pieceBytes) * extentsPerPiece;
    if (excess > 0 && files.at(-1)?.inode !== inode) files.push({ inode, excess });
  });

  if (files.reduce((sum, { excess }) => sum + excess, 0) <= toleratedExtents) return [];
  files.sort((a, b) => b.excess - a.excess);
  return files.slice(0, maxFiles).map((file) => file.inode);
}

/** Returns the offsets of a file's fragmented pieces, except those whose holes or shared blocks save much space. */
async function fragmentedPieces(run: Run, inode: string): Promise<string[]> {
  const offsets: string[] = [];
  let piece = { offset: 0, extents: 0, savedBytes: 0 };
  const beginPiece = (offset: number): void => {
    const isWorthIt = piece.extents > extentsPerPiece && piece.savedBytes < pieceBytes / 16;
    if (isWorthIt && offsets.length < maxPiecesPerFile) offsets.push(String(piece.offset));
    piece = { offset, extents: 0, savedBytes: 0 };
  };

  await run(`${openFile}\nxfs_io -r -c 'fiemap -v' /proc/self/fd/4 >&3`, [inode], (line) => {
    // Such as "1: [80..95]: 104..119 16 0x0", or "2: [96..111]: hole 16".
    const [, first, last, blocks, flags] = /\[(\d+)\.\.(\d+)\]: +(\S+) +\d+ *(\S*)/.exec(line) ?? [];
    if (first === undefined) return;

    const [start, end] = [Number(first) * sectorBytes, (Number(last) + 1) * sectorBytes];
    const savesSpace = blocks === 'hole' || (Number(flags) & sharedFlag) !== 0;
    const count = (): void => {
      piece.extents++;
      if (savesSpace) piece.savedBytes += Math.min(end, piece.offset + pieceBytes) - Math.max(start, piece.offset);
    };
    count();
    if (end < piece.offset + pieceBytes) return;
    beginPiece(end - (end % pieceBytes));
    if (end > piece.offset) count();
  });
  beginPiece(0);
  return offsets;
}

/** `scratch` is a directory for a temporary file, relative to the image's `mountPoint`. */
export async function defragment(mountPoint: string, scratch: string, signal: AbortSignal): Promise<void> {
  const root = join(mountsDirectory, 'volumes');
  const wrap = wrapperFor({ directory: mountPoint, isWritable: true }, root);
  const run: Run = async (script, args, onLine = () => {}) => {
    const [program, ...rest] = shell(`cd ${root}; PATH=$1; shift\n${script}`, programDirectories().join(':'), ...args);
    const exit = await runCopyProgram(wrap(program, rest), signal, (input) =>
      createInterface({ input }).on('line', onLine),
    );
    succeeded('cannot defragment the volume', exit);
  };

  const inodes = await fragmentedInodes(run);
  if (inodes.length > 0 && !(await blocksLinks(wrap, root, signal)))
    throw new Error('defragmenting needs nosymfollow, and so Linux 5.10');

  for (const inode of inodes) {
    const offsets = await fragmentedPieces(run, inode);
    if (offsets.length > 0) await run(rewritePieces, [inode, join(scratch, 'piece'), ...offsets]);
  }
}
