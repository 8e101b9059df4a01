import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { version } from '../../daemon/lib/version.ts';
import { run } from '../archive/run.ts';
import { condaEnvironment } from '../lib/conda.ts';

/** Unpacks the layers of the container image "$0" into "$1". */
const unpackLayers = `for blob in $(tar -xOf "$0" manifest.json | grep -o '"Layers":[^]]*' | head -n 1 | grep -o 'blobs/[^"]*'); do
  tar -xOf "$0" "$blob" | tar -xz -C "$1"
done`;

/** How each kind of release file is unpacked, and where its licences are then. */
const kinds = [
  { suffix: '.tar.gz', program: 'tar', args: (file: string) => ['-xf', file, '-C'], licences: 'balsa/licences' },
  { suffix: '.tar', program: 'sh', args: (file: string) => ['-ec', unpackLayers, file], licences: 'balsa/licences' },
  { suffix: '.tgz', program: 'tar', args: (file: string) => ['-xf', file, '-C'], licences: 'package/dist/licences' },
  {
    suffix: '.deb',
    program: 'dpkg-deb',
    args: (file: string) => ['-x', file],
    licences: 'usr/share/doc/balsa/licences',
  },
];

export const fetchSyft = (): string => join(condaEnvironment(['syft=1']), 'bin/syft');

const namesIn = (directory: string): string[] => (existsSync(directory) ? readdirSync(directory) : []);

/** Copies the records of Debian's packages to where a Debian system has them, and Syft looks. */
function layOutAsDebian(licences: string, root: string): void {
  if (!existsSync(join(licences, 'debian'))) return;
  // The container image has records of its own, which stay.
  mkdirSync(join(root, 'var/lib/dpkg'), { recursive: true });
  appendFileSync(join(root, 'var/lib/dpkg/status'), readFileSync(join(licences, 'debian-packages')));
  cpSync(join(licences, 'debian-release'), join(root, 'etc/os-release'), { force: false });
  for (const name of namesIn(join(licences, 'debian')))
    cpSync(join(licences, 'debian', name), join(root, 'usr/share/doc', name, 'copyright'), { force: false });
}

/** Syft passes over what it cannot read, so its result is compared with the licences. */
function checkComplete(sbom: string, licences: string): void {
  const { packages } = JSON.parse(readFileSync(sbom, 'utf8')) as { packages: { name: string; versionInfo: string }[] };
  const found = new Set(packages.flatMap(({ name, versionInfo }) => [name, `${name}@${versionInfo}`]));
  const npm = readdirSync(join(licences, 'npm')).flatMap((name) =>
    name.startsWith('@') ? namesIn(join(licences, 'npm', name)).map((inScope) => `${name}/${inScope}`) : name,
  );
  const conda = namesIn(join(licences, 'conda-meta')).map((name) => basename(name, '.json'));
  const missing = [...npm, ...conda, ...namesIn(join(licences, 'debian'))].filter((name) => !found.has(name));
  if (missing.length > 0) throw new Error(`${sbom} lacks ${missing.join(', ')}`);
}

/** Has Syft scan the contents of a release file, and write `<file>.spdx.json`. Returns that path. */
export async function writeSbom(syft: string, file: string): Promise<string> {
  const kind = kinds.find(({ suffix }) => file.endsWith(suffix));
  if (kind === undefined) throw new Error(`${file} is of no known kind: see scripts/release/sbom.ts`);
  using temporary = mkdtempDisposableSync(join(tmpdir(), 'balsa-sbom-'));
  const root = temporary.path;
  const licences = join(root, kind.licences);
  const sbom = `${file}.spdx.json`;
  await run(kind.program, [...kind.args(file), root]);
  layOutAsDebian(licences, root);
  const options = [
    // The catalogers for an image report what is present; those for a directory report what manifests ask for.
    '--override-default-catalogers=image',
    '--select-catalogers=+conda-meta-cataloger',
    `--source-name=${basename(file)}`,
    `--source-version=${version}`,
    `--output=spdx-json=${sbom}`,
  ];
  await run(syft, ['scan', `dir:${root}`, ...options], { SYFT_CHECK_FOR_APP_UPDATE: 'false' });
  checkComplete(sbom, licences);
  return sbom;
}
