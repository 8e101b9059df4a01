import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempDisposableSync, readFileSync, renameSync, symlinkSync } from 'node:fs';
import { basename, delimiter, dirname, join } from 'node:path';
import { buildAddons, buildDnsResponder } from '../archive/addons.ts';
import { type Architecture, architectures } from '../archive/contents.ts';
import type { DebianFiles } from '../archive/debian-files.ts';
import { shippedPackages } from '../archive/debian-versions.ts';
import { type MakerBuild, readMakerBuilds } from '../archive/maker-builds.ts';
import { type BundledNode, chooseNode } from '../archive/node.ts';
import { addPrograms } from '../archive/programs.ts';
import { fetchRclone } from '../archive/rclone.ts';
import { reportUntested } from '../archive/untested.ts';
import { installOnHost } from '../lib/debian.ts';
import { projectFiles, projectRoot } from '../lib/project-files.ts';

function hashOf(sources: RegExp, more = ''): string {
  const hash = createHash('sha256').update(more);
  for (const file of projectFiles()) if (sources.test(file)) hash.update(readFileSync(join(projectRoot, file)));
  return hash.digest('hex').slice(0, 6);
}

function hostArchitecture(): Architecture {
  const architecture = architectures.find(({ node }) => node === process.arch);
  if (architecture === undefined) throw new Error(`there is no archive for ${process.arch}: add --stack=host`);
  return architecture;
}

async function install(
  debian: DebianFiles,
  node: BundledNode,
  makerBuilds: readonly MakerBuild[],
  directory: string,
  native: string,
): Promise<void> {
  const architecture = hostArchitecture();
  if (process.getuid?.() !== 0) throw new Error(`only root can install ${directory}: use sudo, or add --stack=host`);
  process.stderr.write(`balsa: installing the archive's programs and addons in ${directory}\n`);
  installOnHost(['ccache', 'patchelf', 'g++']);
  mkdirSync(dirname(directory), { recursive: true });
  using temporary = mkdtempDisposableSync(`${directory}.draft-`);
  const scratch = temporary.path;
  const [stage, built] = [join(scratch, 'stage'), join(scratch, 'native')];
  const addons = await buildAddons(architecture, node, debian.root, scratch, built);
  await buildDnsResponder(architecture, scratch, built);
  if (!existsSync(directory)) {
    const code = { node, addons, executables: [], makerBuilds };
    await addPrograms(debian, architecture, code, stage, join(directory, 'lib'));
    symlinkSync('../libexec/node', join(stage, 'bin/node'));
  }
  // Another process may have finished the same meanwhile.
  if (!existsSync(directory)) renameSync(stage, directory);
  if (!existsSync(native)) renameSync(built, native);
}

/**
 * Installs the archive's Node.js, containerd, runc, HAProxy, CNI plug-ins, addons (with its RocksDB) and DNS responder,
 * unless they are there. Returns the variables with which tests use them.
 */
export async function shippedStack(): Promise<NodeJS.ProcessEnv> {
  const makerBuilds = readMakerBuilds(hostArchitecture());
  const node = chooseNode(hostArchitecture(), makerBuilds);
  const debian = shippedPackages();
  reportUntested(debian, node, makerBuilds, hostArchitecture().name);

  const checksums = [node, ...makerBuilds].map(({ sha256 }) => sha256);
  const versions = [...debian.debs().map((path) => basename(path)), ...checksums].join();
  // Not in the user's cache: other users run these programs too.
  const directory = `/opt/balsa-${hashOf(/^scripts\/archive\/(addons|contents|programs)\.ts$/, versions)}`;
  const native = join(directory, `native-${hashOf(/^(native\/|binding\.gyp$|scripts\/test\/shipped-stack\.ts$)/)}`);
  if (!existsSync(native)) await install(debian, node, makerBuilds, directory, native);
  return {
    PATH: [join(directory, 'bin'), join(fetchRclone(), 'bin'), process.env['PATH']].join(delimiter),
    BALSA_CNI_BIN_DIR: join(directory, 'cni'),
    BALSA_NATIVE_DIR: native,
    BALSA_ORIGINAL_NODE: node.program,
  };
}
