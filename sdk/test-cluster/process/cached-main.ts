// Runs the bundle of main.ts from V8's code cache. Unlike Node's own compile cache, this one can be shipped.
import { accessSync, constants, existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { Script } from 'node:vm';
import { replaceFile } from '../../../daemon/lib/replace-file.ts';

const bundle = new URL('./test-cluster-main.js', import.meta.url);
/** The build's cache, and the only one that is packed. V8 rejects it in another version of Node, which then writes its own. */
const builtCache = new URL('./test-cluster.cache', import.meta.url);
const ownCache = new URL(`./test-cluster-${process.versions.v8}-${process.arch}.cache`, import.meta.url);
const source = readFileSync(bundle, 'latin1');
/** The bundle's last line is its hash. V8 compares only the length of a source. */
const hash = Buffer.from(source.slice(source.lastIndexOf('\n')));

function readCache(cacheFile: URL): Buffer | undefined {
  try {
    const file = readFileSync(cacheFile);
    return file.subarray(-hash.length).equals(hash) ? file.subarray(0, -hash.length) : undefined;
  } catch {
    return undefined; // This version of Node has not run it yet.
  }
}

/** At the end, so that it has the functions that a cluster uses. */
function writeCache(): void {
  const path = fileURLToPath(existsSync(builtCache) ? ownCache : builtCache);
  try {
    accessSync(new URL('.', bundle), constants.W_OK);
    const cache = Buffer.concat([script.createCachedData(), hash]);
    replaceFile(path, cache, 0o644, { sync: 'content', draft: `${path}.${process.pid}` });
  } catch {
    // The package is another user's, or the disk is full: each start compiles the bundle.
  }
}

const cachedData = readCache(ownCache) ?? readCache(builtCache);
const script = new Script(source, { filename: bundle.href, cachedData });
const isStale = cachedData === undefined || script.cachedDataRejected === true;
// A failed start has run little. Files of the Debian package and the archive are not ours to add to.
const mayWrite = bundle.pathname.endsWith('/dist/test-cluster-main.js');
if (isStale && mayWrite) process.on('exit', (code) => code === 0 && writeCache());
script.runInThisContext()(createRequire(bundle), bundle.href);
