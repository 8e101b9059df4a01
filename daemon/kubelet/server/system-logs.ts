import { open, readdir, stat } from 'node:fs/promises';
import type { ServerResponse } from 'node:http';
import { basename, join, normalize } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { HttpError } from './http-error.ts';

const escapes: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&#34;',
  "'": '&#39;',
};
const inHtml = (text: string): string => text.replace(/[&<>"']/g, (char) => escapes[char]!);

/** `/logs/`: the log files of the node, and lists of them, as Go's file server shows them. */
export async function sendSystemLog(directory: string, { pathname }: URL, response: ServerResponse): Promise<void> {
  if (pathname === '/logs') throw new HttpError(404, '404 page not found\n');
  // From a root, so that nothing leads out of the directory.
  const path = normalize(`/${decodeURIComponent(pathname.slice('/logs/'.length))}`);
  const file = join(directory, path.replace(/\/$/, ''));
  const found = await stat(file).catch((error: NodeJS.ErrnoException) => {
    throw error.code === 'EACCES' ? new HttpError(403, '403 Forbidden\n') : new HttpError(404, '404 page not found\n');
  });
  if (found.isDirectory() !== path.endsWith('/')) {
    const name = encodeURIComponent(basename(path));
    response.writeHead(301, { Location: found.isDirectory() ? `${name}/` : `../${name}` }).end();
  } else if (found.isDirectory()) {
    const entries = await readdir(file, { withFileTypes: true });
    const names = entries.map((entry) => (entry.isDirectory() ? `${entry.name}/` : entry.name)).sort();
    const links = names.map((name) => `<a href="${encodeURI(name)}">${inHtml(name)}</a>\n`).join('');
    const head = '<!doctype html>\n<meta name="viewport" content="width=device-width">\n';
    response.writeHead(200, { 'Content-Type': 'text/html; charset=utf-8' }).end(`${head}<pre>\n${links}</pre>\n`);
  } else if (found.isFile()) await sendFile(file, found.size, response);
  else throw new HttpError(404, '404 page not found\n');
}

/** As much as the file has now: it may be written to. */
async function sendFile(file: string, size: number, response: ServerResponse): Promise<void> {
  await using handle = await open(file);
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(512), 0, 512, 0);
  const isText = buffer.subarray(0, bytesRead).every((byte) => byte >= 0x20 || [9, 10, 12, 13, 27].includes(byte));
  const type = isText ? 'text/plain; charset=utf-8' : 'application/octet-stream';
  response.writeHead(200, { 'Content-Type': type, 'Content-Length': size });
  if (size === 0) response.end();
  else await pipeline(handle.createReadStream({ start: 0, end: size - 1, autoClose: false }), response);
}
