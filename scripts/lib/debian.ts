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
}

/** Returns an `apt-get` with its own sources and lists, which knows of no installed package. */
function privateApt(suite: string, architecture: string): (args: readonly string[], cwd?: string) => void {
  const directory = join(cacheDirectory, `apt-${suite}-${architecture}`);
  mkdirSync(join(directory, 'lists/partial'), { recursive: true });
  writeFileSync(join(directory, 'sources.list'), `deb [signed-by=${keyring}] ${debianMirror()} ${suite} main\n`);
  const options = Object.entries({
    'Dir::Etc::SourceList': join(directory, 'sources.list'),
    'Dir::Etc::SourceParts': '/dev/null',
    'Dir::State::Lists': join(directory, 'lists'),
    'Dir::State::Status': '/dev/null',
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
export function unpackPackages({ suite, architecture, packages, withDependencies = false }: DebianPackages): string {
  const target = architecture ?? output('dpkg', '--print-architecture');
  return cached(`${suite}-${target}`, [packages, withDependencies], (draft) => {
    process.stderr.write(`balsa: fetching ${packages.join(', ')} from Debian ${suite} (${target})\n`);
    const apt = privateApt(suite, target);
    const debs = join(draft, '.debs');
    mkdirSync(join(debs, 'partial'), { recursive: true });
    const install = ['-o', `Dir::Cache::Archives=${debs}`, 'install', '--download-only', '--no-install-recommends'];
    apt([...(withDependencies ? install : ['download']), ...packages], debs);
    for (const name of readdirSync(debs)) if (name.endsWith('.deb')) run('dpkg-deb', ['-x', join(debs, name), draft]);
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
