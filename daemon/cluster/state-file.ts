import { writeSecretFile } from './pki/pki.ts';

/** Writes JSON that only root reads: atomically, and durably when this returns. */
export function writeStateFile(path: string, state: { readonly format: number }): void {
  writeSecretFile(path, `${JSON.stringify(state, undefined, 2)}\n`);
}
