import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { projectFiles, projectRoot } from '../lib/project-files.ts';
import type { Result } from './run-job.ts';

/** Where a full run keeps its progress. Results count only for the same sources and the same `request`. */
export function progressFile(request: unknown): string {
  const hash = createHash('sha256').update(JSON.stringify(request));
  for (const file of projectFiles().filter((file) => !file.endsWith('.log')))
    hash.update(readFileSync(join(projectRoot, file)));
  return join(projectRoot, `build/full-run/${hash.digest('hex').slice(0, 12)}.json`);
}

/** A run's seed and its results so far. With a `path`, a run that was stopped resumes from there, with its failures and its seed. */
export class Progress {
  readonly seed: number;
  readonly results: Result[] = [];
  readonly #path: string | undefined;

  constructor(seed: number, path?: string) {
    this.seed = seed;
    this.#path = path;
    if (path !== undefined && existsSync(path)) Object.assign(this, JSON.parse(readFileSync(path, 'utf8')));
  }

  add(result: Result): void {
    this.results.push(result);
    if (this.#path === undefined) return;

    mkdirSync(dirname(this.#path), { recursive: true });
    writeFileSync(`${this.#path}.new`, JSON.stringify(this));
    renameSync(`${this.#path}.new`, this.#path);
  }

  /** The next run starts from the beginning. */
  finish(): void {
    if (this.#path !== undefined) rmSync(this.#path, { force: true });
  }
}
