// The reading end of a pass: it sends a listing, reads a line with rsync's options, and then is rsync's server.
import { type Duplex, finished } from 'node:stream';
import { relay } from '../../../../lib/bulk-chunks.ts';
import { type CommandLine, mountsDirectory, type Wrap } from '../../../backups/node/reading/private-mount.ts';
import type { CopyPass } from '../../rules/copy-pass.ts';
import { checkRsync, Interrupted, rsyncExits, runCopyProgram, shell, succeeded } from './copy-program.ts';
import { listLive, listStopped } from './listing.ts';

export interface Sender {
  readonly stream: Duplex;
  readonly path: string;
  /** Confines a program that reads `path`. */
  readonly wrap: Wrap;
  readonly signal: AbortSignal;
}

const maxLineLength = 1000;
/** The receiver chooses how rsync compares, but not what it reads. After `e` come the client's capabilities. */
const allowedOption =
  /^(-[lHogDtpAXrcSIRdz]+e\d*\.\d*[A-Za-z]*|--(server|sender|numeric-ids|inplace|from0|files-from=-|ignore-missing-args))$/;

/**
 * Runs rsync with a root that has only the directory `$1`, rsync and libraries. The receiver sends filter rules within rsync's
 * protocol, and a merge rule makes the sender read any file. glibc's loader names the libraries; musl has them in the usual places.
 */
const inOwnRoot = `root=${mountsDirectory}/.root rsync=$(command -v rsync) shown=
show() {
  for above in $shown; do case $1/ in "$above"/*) return;; esac; done
  if [ -d "$1" ]; then mkdir -p "$root$1"; mount -n -o rbind "$1" "$root$1"; shown="$shown $1"; fi
}
for file in /lib/. /usr/lib/. $(LD_TRACE_LOADED_OBJECTS=1 "$rsync" --version); do
  case $file in /*/*) show "\${file%/*}";; esac
done
show "$1"
mkdir -p "$root/etc"
cp "$rsync" "$root/rsync"
[ ! -f /etc/ld.so.cache ] || cp /etc/ld.so.cache "$root/etc"
shift
exec chroot "$root" /rsync "$@" <&3 >&3 3>&-`;

export const wrapped = (wrap: Wrap, [program, ...args]: CommandLine): CommandLine => wrap(program, args);

async function readLine(stream: Duplex): Promise<string> {
  let text = '';
  for await (const chunk of stream.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    text += chunk.toString('latin1');
    const end = text.indexOf('\n');
    if (end < 0 && text.length > maxLineLength) throw new Error('the receiver has sent no options for rsync');
    if (end < 0) continue;
    stream.unshift(Buffer.from(text.slice(end + 1), 'latin1'));
    return text.slice(0, end);
  }
  throw new Interrupted('the connection has ended');
}

/** Takes what rsync passes to a remote shell: the host, the program, options, and two paths. */
export function serverOptionsOf(line: string): string[] {
  const options = line.split(' ').slice(2, -2);
  const refused = options.find((option) => !allowedOption.test(option));
  if (refused !== undefined || options[0] !== '--server' || options[1] !== '--sender')
    throw new Error(`the receiver asks for an option of rsync that is not allowed: ${JSON.stringify(refused ?? line)}`);
  return options;
}

export async function sendPass(sender: Sender, { kind }: CopyPass): Promise<void> {
  const { stream, path, wrap } = sender;
  const broken = new AbortController();
  finished(stream, { readable: false }, () => broken.abort(new Interrupted('the connection has ended')));
  const signal = AbortSignal.any([sender.signal, broken.signal]);
  const send = (socket: Duplex): Promise<void> => relay(socket, stream);
  if (kind !== 'Bulk') {
    const list = wrapped(wrap, shell(`${kind === 'Last' ? listStopped : listLive}\nprintf 'end\\0' >&3`, path));
    succeeded('cannot list the files', await runCopyProgram(list, signal, send));
  }
  const line = await readLine(stream);
  if (line === '') return;
  const server = shell(inOwnRoot, path, ...serverOptionsOf(line), '.', `${path}/`);
  const exit = await runCopyProgram(wrapped(wrap, server), signal, (socket) => send(stream.pipe(socket)));
  checkRsync(exit, { Bulk: [rsyncExits.vanished, rsyncExits.partial], Live: [rsyncExits.vanished], Last: [] }[kind]);
}
