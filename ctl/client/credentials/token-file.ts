import { readTextFile } from '../../../daemon/apimachinery/text-file.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import type { CredentialSource } from './credential.ts';

/** Reads a `tokenFile` for each request, as another program rotates it. `inlineToken` serves until the file has a token. */
export function tokenFile(path: string, inlineToken: string | undefined): CredentialSource {
  let lastToken = inlineToken;
  return {
    token() {
      // The file may be missing or empty for a moment while it is replaced.
      try {
        lastToken = readTextFile(path).trim() || lastToken;
      } catch (error) {
        if (lastToken === undefined) throw new Error(`cannot read the tokenFile ${path}: ${errorMessage(error)}`);
      }
      if (lastToken === undefined) throw new Error(`the tokenFile ${path} is empty`);
      return lastToken;
    },
    refusalHint: `put a valid token into ${path}`,
  };
}
