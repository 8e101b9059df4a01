// Damages one file or folder of a directory at a time, as a failing disk or a repair of its file system does.
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const flipByteAt = (share: number) => (file: string) => {
  const bytes = readFileSync(file);
  bytes[Math.floor(bytes.length * share)]! ^= 1;
  writeFileSync(file, bytes);
};

const cutTo = (share: number) => (file: string) => truncateSync(file, Math.floor(statSync(file).size * share));

const contentDamages: Readonly<Record<string, (file: string) => void>> = {
  empty: cutTo(0),
  'cut in half': cutTo(0.5),
  'cut near its end': cutTo(0.9),
  'with a flipped bit near its start': flipByteAt(0.1),
  'with a flipped bit in its first half': flipByteAt(0.4),
  'with a flipped bit near its end': flipByteAt(0.9),
};

export interface Damage {
  /** Of the damaged entry, below the directory. */
  readonly path: string;
  readonly title: string;
}

export interface DamageOptions {
  /** An earlier state of the directory, whose files also replace the current ones. */
  readonly older?: string;
  readonly except?: (path: string) => boolean;
}

/** For each entry that it finds in `intact`, and each damage: makes `damaged` a copy with that damage, and yields. */
export function* eachDamage(intact: string, damaged: string, { older, except }: DamageOptions = {}): Generator<Damage> {
  for (const path of readdirSync(intact, { recursive: true, encoding: 'utf8' }).sort()) {
    if (except?.(path)) continue;
    const status = statSync(join(intact, path));
    const hasOlder = status.isFile() && older !== undefined && existsSync(join(older, path));
    const damages = {
      missing: (entry: string) => rmSync(entry, { recursive: true }),
      ...(status.isFile() && status.size > 0 && contentDamages),
      ...(hasOlder && { 'as it was earlier': (file: string) => cpSync(join(older, path), file) }),
    };
    for (const [name, damage] of Object.entries(damages)) {
      rmSync(damaged, { recursive: true, force: true });
      cpSync(intact, damaged, { recursive: true });
      damage(join(damaged, path));
      yield { path, title: `${path} ${name}` };
    }
  }
}

/** The content of each file below a directory, by its path. */
export const contentsOf = (directory: string): Record<string, string> =>
  Object.fromEntries(
    readdirSync(directory, { recursive: true, encoding: 'utf8' })
      .filter((path) => statSync(join(directory, path)).isFile())
      .map((path) => [path, readFileSync(join(directory, path), 'base64')]),
  );
