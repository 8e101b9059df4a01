// containerd and runc stand between a pod and its host, so no release has a line of them that gets no security fixes.
import { type Bundled, bundled } from '../archive/bundled.ts';
import type { Architecture } from '../archive/contents.ts';
import type { MakerBuild } from '../archive/maker-builds.ts';

/** The makers' builds that replace an ended package. An earlier version has ended too, or lacks a fix. */
const replacements = [
  {
    program: 'containerd',
    version: '2.3.9',
    repository: 'containerd/containerd',
    fileName: (version: string, architecture: string) => `containerd-static-${version}-linux-${architecture}.tar.gz`,
  },
  {
    program: 'runc',
    version: '1.6.1',
    repository: 'opencontainers/runc',
    fileName: (_: string, architecture: string) => `runc.${architecture}`,
  },
] as const;

/** The name of runc's download has no version. */
function isBefore({ fileName }: MakerBuild, version: string): boolean {
  const [named = version] = /\d+\.\d+\.\d+/.exec(fileName) ?? [];
  return named.localeCompare(version, 'en', { numeric: true }) < 0;
}

/** Throws if the archive would have a containerd or a runc whose support has ended, and names the downloads that replace it. */
export function refuseEndedRuntimes(
  { name }: Pick<Architecture, 'name'>,
  makerBuilds: readonly MakerBuild[],
  programs: Bundled['programs'] = bundled.programs,
  now = new Date(),
): void {
  const lines = replacements.flatMap(({ program, version, repository, fileName }) => {
    const download = `take https://github.com/${repository}/releases/download/v${version}/${fileName(version, name)}`;
    const build = makerBuilds.find((one) => one.program === program);
    if (build !== undefined) return isBefore(build, version) ? [`${build.fileName} is too old: ${download}`] : [];

    const { version: packaged, endOfLife } = programs[program]!;
    const hasEnded = endOfLife !== null && new Date(endOfLife) <= now;
    return hasEnded ? [`the support of ${program} ${packaged} ended on ${endOfLife}: ${download}`] : [];
  });
  if (lines.length > 0)
    throw new Error([...lines, 'List the downloads in BALSA_MAKER_BUILDS: see docs/internals/releasing.md'].join('\n'));
}
