import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { replaceFile } from '../lib/replace-file.ts';
import type { Manifest, Program } from './protocol.ts';

/** A version of a plug-in that has loaded. */
export interface Version {
  readonly program: Program;
  readonly manifest: Manifest;
}

const format = 1;

/** The last good version of each plug-in. With them a restart of balsad skips no plug-in whose file has been broken meanwhile. */
export class SavedVersions {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  names(): string[] {
    try {
      return readdirSync(this.#directory).flatMap((file) => (file.endsWith('.json') ? basename(file, '.json') : []));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
      throw error;
    }
  }

  read(name: string): Version {
    const saved = JSON.parse(readFileSync(this.#pathOf(name), 'utf8'));
    if (saved?.format !== format || !saved.program?.files || !saved.manifest?.hooks)
      throw new Error(`${this.#pathOf(name)} is not of format ${format}`);
    return { program: saved.program, manifest: saved.manifest };
  }

  write(name: string, { program, manifest }: Version): void {
    replaceFile(this.#pathOf(name), JSON.stringify({ format, program, manifest }), 0o600, { directoryMode: 0o700 });
  }

  remove(name: string): void {
    rmSync(this.#pathOf(name), { force: true });
  }

  #pathOf(name: string): string {
    return join(this.#directory, `${name}.json`);
  }
}
