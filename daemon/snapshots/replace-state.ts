import { existsSync, lstatSync, readFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { writeStateFile } from '../data-directory/state-file.ts';
import { makeDurableDirectory, renameDurably, syncDirectory } from '../lib/replace-file.ts';
import { timeInName } from './snapshot-directory.ts';

/** Written when the draft is complete. From then on the replacement is finished, by whoever finds it. */
interface Plan {
  readonly format: 1;
  /** The directory, in the data directory, that takes what is replaced. */
  readonly keptIn: string;
  /** Names in the data directory that the draft replaces. */
  readonly replace: readonly string[];
  /** Names that have no successor. */
  readonly retire: readonly string[];
}

export const draftOf = (dataDir: string): string => join(dataDir, 'restoring');
const planOf = (dataDir: string): string => join(draftOf(dataDir), 'plan.json');
const isThere = (path: string): boolean => lstatSync(path, { throwIfNoEntry: false }) !== undefined;

function readPlan(dataDir: string): Plan {
  const path = planOf(dataDir);
  const damaged = `${path} is damaged, so a restore is unfinished: move ${draftOf(dataDir)} away and restore again with --replace`;
  const text = readFileSync(path, 'utf8');
  let plan: Plan | null;
  try {
    plan = JSON.parse(text) as Plan | null;
  } catch (cause) {
    throw new Error(damaged, { cause });
  }
  if (Number(plan?.format) > 1) throw new Error(`${path} is of a restore by a newer version: finish it with that one`);
  if (plan?.format !== 1 || typeof plan.keptIn !== 'string' || ![plan.replace, plan.retire].every(Array.isArray))
    throw new Error(damaged);
  return plan;
}

/** Finishes a replacement that was interrupted; returns whether there was one. Every step may be repeated. */
export function finishReplacement(dataDir: string): boolean {
  if (!existsSync(planOf(dataDir))) return false;
  const { keptIn, replace, retire } = readPlan(dataDir);
  const keep = (name: string): void => {
    if (!isThere(join(dataDir, name))) return;
    makeDurableDirectory(join(dataDir, keptIn), 0o700);
    renameDurably(join(dataDir, name), join(dataDir, keptIn, name));
  };
  for (const name of retire) keep(name);
  for (const name of replace.filter((name) => isThere(join(draftOf(dataDir), name)))) {
    keep(name);
    renameDurably(join(draftOf(dataDir), name), join(dataDir, name));
  }
  syncDirectory(dataDir);
  rmSync(draftOf(dataDir), { recursive: true });
  return true;
}

/**
 * Replaces the entries `names` of a data directory with what `prepare` writes to a draft directory: all of them or, when it throws,
 * none. Nothing is deleted: what was there is moved to `keptIn`, which is undefined when there was nothing.
 */
export async function replaceState<T>(
  dataDir: string,
  names: readonly string[],
  prepare: (draft: string) => Promise<T>,
): Promise<{ readonly result: T; readonly keptIn: string | undefined }> {
  finishReplacement(dataDir);
  const present = names.filter((name) => isThere(join(dataDir, name)));
  for (const name of present)
    if (lstatSync(join(dataDir, name)).isDirectory() && statSync(join(dataDir, name)).dev !== statSync(dataDir).dev)
      throw new Error(`${join(dataDir, name)} is a mount point and cannot be moved: mount it elsewhere and link to it`);
  const draft = draftOf(dataDir);
  // Without a plan, a draft holds nothing but copies.
  rmSync(draft, { recursive: true, force: true });
  makeDurableDirectory(draft, 0o700);
  let result: T;
  let plan: Plan;
  try {
    result = await prepare(draft);
    const replace = names.filter((name) => isThere(join(draft, name)));
    const retire = present.filter((name) => !replace.includes(name));
    plan = { format: 1, keptIn: `replaced-${timeInName(new Date())}`, replace, retire };
    writeStateFile(planOf(dataDir), plan);
  } catch (error) {
    // The plan goes first: it must never describe half a draft.
    rmSync(planOf(dataDir), { force: true });
    rmSync(draft, { recursive: true, force: true });
    throw error;
  }
  finishReplacement(dataDir);
  return { result, keptIn: present.length === 0 ? undefined : join(dataDir, plan.keptIn) };
}
