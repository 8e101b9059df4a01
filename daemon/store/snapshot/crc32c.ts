// Not by name: on a Node.js without it, that import would fail before the start could say what is missing.
import zlib from 'node:zlib';

/** CRC-32C (Castagnoli), with which the native store and etcd check their bytes. `@types/node` does not declare it. */
export const { crc32c } = zlib as typeof zlib & { crc32c: typeof zlib.crc32 };
