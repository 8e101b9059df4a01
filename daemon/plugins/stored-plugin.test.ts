import t from 'tap';
import { type StoredPlugin, withOwnFile } from './stored-plugin.ts';

t.test("the servers' files decide the cluster's version", async (t) => {
  let stored: StoredPlugin | undefined;
  for (const [what, server, digest, isEdited, runs] of [
    ['the first file', 'a', 'v1', false, 'v1'],
    ['a server without it', 'b', undefined, false, 'v1'],
    ['a server that comes with another', 'b', 'v0', false, 'v1'],
    ['an edit', 'b', 'v2', true, 'v2'],
    ['a later edit elsewhere', 'a', 'v3', true, 'v3'],
    ['an edit counts once', 'b', 'v2', true, 'v3'],
    ['one of two files is deleted', 'a', undefined, false, 'v3'],
    ['the last is deleted', 'b', undefined, false, undefined],
  ]) {
    stored = withOwnFile(stored, digest && { version: { program: { digest } }, isEdited }, server, ['a', 'b']);
    t.equal(stored?.version.program.digest, runs, what);
  }
});
