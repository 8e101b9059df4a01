// Lets `JSON.stringify` write a `bigint` with all its digits. Any custom resource may hold one, and its parts reach
// messages, hashes and schemas. Balsa's own programs import this for its effect. The SDK and a plugin's process must
// not: their prototypes are the user's, so they call `stringifyExact`.
Object.defineProperty(BigInt.prototype, 'toJSON', {
  configurable: true,
  writable: true,
  value(this: bigint): RawJSON {
    return JSON.rawJSON(String(this));
  },
});
