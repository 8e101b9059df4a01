import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Readable, type Transform } from 'node:stream';
import { text } from 'node:stream/consumers';
import { createGunzip, createZstdDecompress } from 'node:zlib';

type Chunks = AsyncIterable<Buffer>;

/** By the first bytes. Without `stream`, the program of that name does it. */
const formats = [
  { name: 'gzip', magic: /^1f8b/, stream: createGunzip },
  // The second is a skippable frame, with which pzstd begins.
  { name: 'zstd', magic: /^(28b52ffd|5.2a4d18)/, stream: createZstdDecompress },
  { name: 'xz', magic: /^fd377a585a00/ },
  { name: 'bzip2', magic: /^425a68/ },
  { name: 'lz4', magic: /^04224d18/ },
];
const magicBytes = 6;

function through(chunks: Chunks, transform: Transform): Chunks {
  const source = Readable.from(chunks).on('error', (error) => transform.destroy(error));
  return source.pipe(transform).on('close', () => source.destroy());
}

async function* throughProgram(chunks: Chunks, program: string): Chunks {
  const child = spawn(program, ['-dc']);
  await once(child, 'spawn').catch((cause: unknown) => {
    throw new Error(`the archive is compressed with ${program}, which this node lacks: install it, or use gzip`, {
      cause,
    });
  });
  const [complaint, closed] = [text(child.stderr), once(child, 'close')];
  const source = Readable.from(chunks).on('error', (error) => child.stdout.destroy(error));
  // A program that stops reading says why in its exit code.
  source.pipe(child.stdin.on('error', () => source.destroy()));
  try {
    yield* child.stdout;
    if ((await closed)[0] !== 0) throw new Error(`${program}: ${(await complaint).trim()}`);
  } finally {
    source.destroy();
    child.kill('SIGKILL');
  }
}

/** The bytes of `input`, decompressed if they are compressed. Throws at the end if they are cut short. */
export async function* decompressed(input: Chunks): Chunks {
  const rest = input[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < magicBytes) {
    const next = await rest.next();
    if (next.done === true) break;
    head = Buffer.concat([head, next.value]);
  }
  if (head.length === 0) throw new Error('the archive is empty');
  async function* whole(): Chunks {
    yield head;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  const format = formats.find(({ magic }) => magic.test(head.toString('hex', 0, magicBytes)));
  if (format === undefined) yield* whole();
  else yield* format.stream === undefined ? throughProgram(whole(), format.name) : through(whole(), format.stream());
}
