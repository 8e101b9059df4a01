import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cacheDirectory, cached } from './cache.ts';

const keyring = '/usr/share/keyrings/debian-archive-keyring.gpg';

function run(program: string, args: readonly string[], cwd?: string): void {
  execFileSync(program, args, {
    cwd,
    env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
}

const output = (program: string, ...args: string[]): string => execFileSync(program, args, { encoding: 'utf8' }).trim();

/** Installs on this host those of `packages` that are missing. Needs root then. */
export function installOnHost(packages: readonly string[]): void {
  const status = (name: string): string => spawnSync('dpkg', ['--status', name], { encoding: 'utf8' }).stdout;
  const missing = packages.filter((name) => !/^Status: .* installed$/m.test(status(name)));
  if (missing.length === 0) return;
  process.stderr.write(`balsa: installing Debian packages: ${missing.join(', ')}\n`);
  run('apt-get', ['update', '-qq']);
  run('apt-get', ['install', '-y', '-qq', '-o', 'DPkg::Lock::Timeout=600', '--no-install-recommends', ...missing]);
}

/** The Debian mirror that this host's apt uses, or `BALSA_DEBIAN_MIRROR`. */
export function debianMirror(): string {
  const find = (): string | undefined =>
    output('apt-get', 'indextargets', '--format', '$(REPO_URI)', 'Label: Debian').split('\n')[0];
  const known = process.env['BALSA_DEBIAN_MIRROR'] || find();
  if (known) return known;
  run('apt-get', ['update', '-qq']);
  const mirror = find();
  if (!mirror) throw new Error("this host's apt has no Debian mirror: name one in BALSA_DEBIAN_MIRROR");
  return mirror;
}

export interface DebianPackages {
  /** Such as `trixie` or `sid`. */
  readonly suite: string;
  /** Debian's name for it. Default: this host's. */
  readonly architecture?: string;
  readonly packages: readonly string[];
  /** Also all that they depend on, down to libc. */
  readonly withDependencies?: boolean;
  /** The packages are fetched again when this changes. */
  readonly cacheKey?: object | number;
}

const aptDirectory = (suite: string, architecture: string): string =>
  join(cacheDirectory, `apt-${suite}-${architecture}`);

/** Returns an `apt-get` with its own sources and lists, which knows of no installed package. */
function privateApt(suite: string, architecture: string): (args: readonly string[], cwd?: string) => void {
  const directory = aptDirectory(suite, architecture);
  mkdirSync(join(directory, 'lists/partial'), { recursive: true });
  writeFileSync(join(directory, 'sources.list'), `deb [signed-by=${keyring}] ${debianMirror()} ${suite} main\n`);
  // apt puts a lock beside this file, so each suite needs its own.
  writeFileSync(join(directory, 'status'), '');
  const options = Object.entries({
    'Dir::Etc::SourceList': join(directory, 'sources.list'),
    'Dir::Etc::SourceParts': '/dev/null',
    'Dir::State::Lists': join(directory, 'lists'),
    'Dir::State::Status': join(directory, 'status'),
    'Dir::Cache': directory,
    'APT::Architecture': architecture,
    'APT::Architectures': architecture,
    'APT::Sandbox::User': 'root',
    'Acquire::Languages': 'none',
  }).flatMap(([name, value]) => ['-o', `${name}=${value}`]);
  // Tests run side by side, and apt fails instead of waiting for the lock on its lists.
  const apt = (args: readonly string[], cwd?: string): void =>
    run('flock', [directory, 'apt-get', '-qq', ...options, ...args], cwd);
  apt(['update']);
  return apt;
}

/** Returns a cached directory with the files of Debian packages. Nothing is installed; `.debs/` in it has the packages. */
export function unpackPackages(wanted: DebianPackages): string {
  const { suite, architecture, packages, withDependencies = false, cacheKey } = wanted;
  const target = architecture ?? output('dpkg', '--print-architecture');
  return cached(`${suite}-${target}`, [packages, withDependencies, ...(cacheKey ? [cacheKey] : [])], (draft) => {
    process.stderr.write(`balsa: fetching ${packages.join(', ')} from Debian ${suite} (${target})\n`);
    const apt = privateApt(suite, target);
    const debs = join(draft, '.debs');
    mkdirSync(join(debs, 'partial'), { recursive: true });
    const install = ['-o', `Dir::Cache::Archives=${debs}`, 'install', '--download-only', '--no-install-recommends'];
    apt([...(withDependencies ? install : ['download']), ...packages], debs);
    for (const name of readdirSync(debs)) if (name.endsWith('.deb')) run('dpkg-deb', ['-x', join(debs, name), draft]);
  });
}

/** The binary packages in apt's lists, smallest first. */
function listedPackages(lists: string): { name: string; source: string; size: number }[] {
  const files = readdirSync(lists).filter((name) => /_Packages(\.\w+)?$/.test(name));
  const options = { cwd: lists, encoding: 'utf8', maxBuffer: 1 << 30 } as const;
  return execFileSync('/usr/lib/apt/apt-helper', ['cat-file', ...files], options)
    .trim()
    .split('\n\n')
    .map((entry) => {
      const name = /^Package: (\S+)/m.exec(entry)?.[1] ?? '';
      return {
        name,
        source: /^Source: (\S+)/m.exec(entry)?.[1] ?? name,
        size: Number(/^Size: (\d+)/m.exec(entry)?.[1]),
      };
    })
    .sort((a, b) => a.size - b.size);
}

/** Returns a cached directory with the copyright file of each source package, by its name. Warns of those that `suite` has dropped. */
export function sourceCopyrights(suite: string, sources: readonly string[]): string {
  return cached(`${suite}-copyrights`, sources, (draft) => {
    process.stderr.write(`balsa: fetching the licences of ${sources.length} source packages from Debian ${suite}\n`);
    const architecture = output('dpkg', '--print-architecture');
    const apt = privateApt(suite, architecture);
    const debs = join(draft, '.debs');
    mkdirSync(debs);
    const missing = new Set(sources);
    let untried = listedPackages(join(aptDirectory(suite, architecture), 'lists'));
    // A binary package may have only a link to a sibling's file, so each pass takes the smallest one left of each source.
    for (;;) {
      const round = [...missing].flatMap((source) => untried.find((row) => row.source === source) ?? []);
      if (round.length === 0) break;
      apt(['download', ...round.map(({ name }) => name)], debs);
      for (const { name, source } of round) {
        const extract = 'dpkg-deb --fsys-tarfile "$0"_*.deb | tar -xO "./usr/share/doc/$0/copyright"';
        const { status, stdout } = spawnSync('sh', ['-c', extract, name], { cwd: debs, maxBuffer: 1 << 28 });
        if (status !== 0 || stdout.length === 0) continue;
        writeFileSync(join(draft, source), stdout);
        missing.delete(source);
      }
      untried = untried.filter((row) => missing.has(row.source) && !round.includes(row));
    }
    rmSync(debs, { recursive: true });
    if (missing.size > 0) process.stderr.write(`balsa: Debian ${suite} has no package of ${[...missing].join(', ')}\n`);
  });
}

/** Returns a cached minimal Debian with `packages`. Treat it as read-only: copy it, or put an overlay on it. Needs root. */
export function debianRoot(suite: string, packages: readonly string[] = []): string {
  return cached(`root-${suite}`, packages, (draft) => {
    installOnHost(['debootstrap']);
    process.stderr.write(`balsa: bootstrapping Debian ${suite}\n`);
    const include = packages.length === 0 ? [] : [`--include=${packages.join(',')}`];
    const debootstrap = ['debootstrap', '--variant=minbase', ...include, suite, draft, debianMirror()];
    // In a mount namespace of its own, so that no failure leaves /proc mounted below a directory that is then removed.
    run('unshare', ['--mount', '--propagation', 'private', ...debootstrap]);
    rmSync(join(draft, 'var/cache/apt/archives'), { recursive: true });
  });
}
