import { copyFileSync, existsSync, mkdirSync, readdirSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { run } from './run.ts';

export interface DebianPackage {
  readonly name: string;
  readonly version: string;
  /** The source package, with its version where that differs. */
  readonly source: string;
  /** Source packages that are compiled into it, as `name (= version)`. */
  readonly builtUsing: readonly string[];
}

/** Unpacked Debian packages. Remembers which files were copied out, so that each one's licence can go with it. */
export class DebianFiles {
  readonly root: string;
  /** A later directory's packages replace those of an earlier one. */
  readonly directories: readonly string[];
  readonly #used = new Set<string>();

  constructor(root: string, ...overrides: string[]) {
    this.root = realpathSync(root);
    this.directories = [this.root, ...overrides.map((directory) => realpathSync(directory))];
  }

  /** The path of each package's file. */
  debs(): string[] {
    const byName = new Map<string, string>();
    for (const directory of this.directories) {
      const files = readdirSync(join(directory, '.debs')).filter((file) => file.endsWith('.deb'));
      for (const file of files.sort()) byName.set(file.split('_')[0]!, join(directory, '.debs', file));
    }
    return [...byName.values()];
  }

  /** Returns the real path of a file that ends up in the archive. */
  use(path: string): string {
    const root = this.directories.findLast((directory) => existsSync(join(directory, path)));
    if (root === undefined) throw new Error(`Debian's packages have no ${path}`);
    const real = realpathSync(join(root, path));
    if (!real.startsWith(`${root}/`)) throw new Error(`${path} is a link to this host's ${real}`);
    this.#used.add(relative(root, real));
    return real;
  }

  copy(path: string, target: string): void {
    mkdirSync(dirname(target), { recursive: true });
    copyFileSync(this.use(path), target);
  }

  /** The packages that the used files came from. */
  async usedPackages(): Promise<readonly DebianPackage[]> {
    const unowned = new Set(this.#used);
    const used: DebianPackage[] = [];
    for (const deb of this.debs()) {
      const sums = await run('dpkg-deb', ['--info', deb, 'md5sums']);
      const owned = sums.split('\n').filter((line) => unowned.delete(line.replace(/^\S+ +/, '')));
      if (owned.length === 0) continue;
      const control = await run('dpkg-deb', ['--field', deb]);
      const field = (name: string): string | undefined => new RegExp(`^${name}: (.*)$`, 'm').exec(control)?.[1];
      const name = field('Package') ?? basename(deb);
      const builtUsing = [field('Built-Using'), field('Static-Built-Using')].flatMap((list) => list?.split(', ') ?? []);
      used.push({
        name,
        version: field('Version') ?? '',
        source: field('Source') ?? name,
        builtUsing: [...new Set(builtUsing)],
      });
    }
    if (unowned.size > 0) throw new Error(`no package, and so no licence, is known for ${[...unowned].join(', ')}`);
    return used;
  }
}
