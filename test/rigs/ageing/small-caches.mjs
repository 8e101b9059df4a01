// Loaded into balsad with --import. A cache that is still filling looks like a leak, so these bounds fill all within a few rounds.
const mebibyte = 1 << 20;

// balsad sizes its caches by this flag. V8 has read its own by now, and keeps its heap.
process.execArgv.push('--max-old-space-size=24');

const storeCaches = { blockCacheBytes: mebibyte, writeBufferBytes: mebibyte, recordCacheBytes: mebibyte };
const { dlopen } = process;
process.dlopen = (module, file, ...flags) => {
  dlopen(module, file, ...flags);
  const addon = module.exports;
  // For the heap probe: free memory that malloc keeps is no leak.
  globalThis.trimMalloc ??= addon.trimMalloc;
  const open = (path, options) => addon.open(path, { ...options, ...storeCaches });
  if (file.endsWith('/store.node')) module.exports = Object.create(addon, { open: { value: open } });
};
