// node <balsad's options> --experimental-vm-modules eager-code-cache.ts <bundle> <directory>
//
// Node's compile cache holds only a bundle's top level, so each start of balsad compiles its functions again: a quarter of its CPU time.
// This replaces the bundle's entry with one that holds all functions. Node checks an entry, and ignores one that it cannot read.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import vm from 'node:vm';
import { crc32 } from 'node:zlib';

/** The offsets of an entry's header, in src/compile_cache.cc of Node.js 24. */
const header = { cacheSize: 8, sourceCrc: 12, cacheCrc: 16, length: 20 };

const [bundle = '', directory = ''] = process.argv.slice(2);
const source = readFileSync(bundle, 'utf8');
const entries = readdirSync(directory, { recursive: true, withFileTypes: true })
  .filter((entry) => entry.isFile())
  .map(({ parentPath, name }) => join(parentPath, name));
const path = entries.find((entry) => readFileSync(entry).readUInt32LE(header.sourceCrc) === crc32(source));
if (path === undefined) throw new Error(`no entry is for ${bundle}: check the header's layout for this Node.js`);

setFlagsFromString('--no-lazy');
const compiled = new vm.SourceTextModule(source, { identifier: pathToFileURL(bundle).href });
// V8 accepts a cache only with the flags under which it was written.
setFlagsFromString('--lazy');
// Node's types lack this method.
const cache = (compiled as unknown as { createCachedData(): Buffer }).createCachedData();
const start = readFileSync(path).subarray(0, header.length);
start.writeUInt32LE(cache.length, header.cacheSize);
start.writeUInt32LE(crc32(cache), header.cacheCrc);
writeFileSync(path, Buffer.concat([start, cache]));
