// Records each freeze, hook and snapshot on disk beforehand, so that a kubelet can undo it after a crash.
import { readFile, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { namesIn } from '../../../../host/files.ts';
import { ifMissing } from '../../../../lib/errors.ts';
import { isDiskFull, replaceFileAsync } from '../../../../lib/replace-file.ts';
import type { Freeze } from './freezer.ts';
import { undoRecordsDirectory } from './paths.ts';
import type { PodHook } from './run-hook.ts';

export interface Debts {
  readonly freeze?: Freeze | undefined;
  readonly postHooks?: readonly PodHook[] | undefined;
  /** A directory whose file system a hook may have frozen. */
  readonly hookMayFreeze?: string | undefined;
  /** The directory that holds a snapshot. */
  readonly scratch?: string | undefined;
}

/** A damaged record counts as having nothing to undo. */
function parseDebts(text: string): Debts {
  try {
    return JSON.parse(text) ?? {};
  } catch {
    return {};
  }
}

/** The records of the reads that are in flight in this process. */
const open = new Set<string>();

export class UndoRecord {
  readonly #file: string;
  #debts: Debts;

  private constructor(file: string, debts: Debts) {
    this.#file = file;
    this.#debts = debts;
  }

  static open(dataDir: string, name: string): UndoRecord {
    const file = join(undoRecordsDirectory(dataDir), name);
    open.add(file);
    return new UndoRecord(file, {});
  }

  /** Returns the records that belong to no read in flight. */
  static async leftovers(dataDir: string): Promise<UndoRecord[]> {
    const records: UndoRecord[] = [];
    for (const name of await namesIn(undoRecordsDirectory(dataDir))) {
      const file = join(undoRecordsDirectory(dataDir), name);
      if (open.has(file.replace(/\.new$/, ''))) continue;
      const text = name.endsWith('.new') ? '' : await readFile(file, 'utf8').catch(ifMissing(''));
      records.push(new UndoRecord(file, parseDebts(text)));
    }
    return records;
  }

  get name(): string {
    return basename(this.#file);
  }

  get debts(): Debts {
    return this.#debts;
  }

  /** Records actions to undo. If the record cannot be written, it rejects and adds nothing. */
  async owe(debts: Debts): Promise<void> {
    const all = { ...this.#debts, ...debts };
    await replaceFileAsync(this.#file, JSON.stringify(all), 0o600, { directoryMode: 0o700 });
    this.#debts = all;
  }

  /** Marks actions as undone. It needs no disk space: on a full disk the file stays unchanged until all are undone. */
  async settle(...keys: (keyof Debts)[]): Promise<void> {
    const rest = Object.entries(this.#debts).filter(([key, value]) => value && !keys.includes(key as keyof Debts));
    this.#debts = Object.fromEntries(rest);
    if (rest.length === 0) await rm(this.#file, { force: true });
    else await this.owe({}).catch(ifDiskFull);
  }

  /** Closes the record. Actions that are not yet undone are left to the later clean-up. */
  close(): void {
    open.delete(this.#file);
  }
}

function ifDiskFull(error: unknown): void {
  if (!isDiskFull(error)) throw error;
}
