import {
  accessSync,
  constants,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmdirSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { join } from 'node:path';
import { replaceFile } from '../../daemon/lib/replace-file.ts';
import { serviceOptionsFile } from './service-options.ts';
import { isHiddenFromSudo } from './sudo-path.ts';

/** Where `deploy/install.sh` unpacks archives, each as `release-<id>`, with the link `current` to the one in use. */
const home = '/opt/balsa';
const current = join(home, 'current');
const unitFile = '/etc/systemd/system/balsad.service';
/** There while `deploy/archive/upgrade` tries a new release. */
export const upgradeUnitFile = '/etc/systemd/system/balsa-upgrade.service';
const upgradeFiles = [
  upgradeUnitFile,
  '/etc/systemd/system/.balsad.service.old',
  join(home, '.upgrade'),
  join(home, '.unpack-upload'),
];
const commands = ['balsad', 'balsactl'];
/** The second is for hosts whose /usr is read-only. */
const commandDirectories = ['/usr/local/bin', '/opt/bin'] as const;
/** Gets the commands too where `sudo` does not find them otherwise. */
const sudoDirectory = '/usr/sbin';

export const archiveCommand = (name: string): string => join(current, 'bin', name);

/** Whether `program`, a real path, is part of an installed archive. On some hosts /opt is a link. */
export const isInArchive = (program: string): boolean =>
  existsSync(home) && program.startsWith(join(realpathSync(home), 'release-'));

const entryAt = (path: string) => lstatSync(path, { throwIfNoEntry: false });

const isOurLink = (path: string): boolean =>
  entryAt(path)?.isSymbolicLink() === true && readlinkSync(path).startsWith(`${current}/`);

const isOurUnit = (path = unitFile): boolean =>
  entryAt(path)?.isFile() === true && readFileSync(path, 'utf8').includes(archiveCommand('balsad'));

function isWritable(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** Throws when an archive is installed: the service is then not this program's to change. */
export function refuseBesideArchive(): void {
  if (isOurUnit())
    throw new Error(
      `Balsa is installed in ${home}: upgrade it with install.sh, or remove it with ${archiveCommand('balsactl')} uninstall`,
    );
}

/** Offers the archive's kubectl only while the host has none, so that it neither replaces nor hides one. */
function linkKubectl(directory: string): void {
  const link = join(directory, 'kubectl');
  // sudo shortens PATH.
  const hostHasOne = [...(process.env['PATH'] ?? '').split(':'), ...commandDirectories, '/snap/bin']
    .filter((searched) => searched.startsWith('/'))
    .map((searched) => join(searched, 'kubectl'))
    .some((path) => existsSync(path) && !isInArchive(realpathSync(path)));
  if (hostHasOne && isOurLink(link)) rmSync(link);
  if (!hostHasOne && entryAt(link) === undefined) symlinkSync(join(current, 'fallback/kubectl'), link);
}

function linkForSudo(): void {
  for (const name of commands)
    if (entryAt(join(sudoDirectory, name)) === undefined) symlinkSync(archiveCommand(name), join(sudoDirectory, name));
  linkKubectl(sudoDirectory);
}

/** Installs the unit, the commands and the options file. Writes nothing when somebody else's file is in the way. */
export function linkArchive(): void {
  const directory = isWritable(commandDirectories[0]) ? commandDirectories[0] : commandDirectories[1];
  const links = commands.map((name) => ({ name, path: join(directory, name) })).filter(({ path }) => !isOurLink(path));
  const taken = [...links.map(({ path }) => path), ...(isOurUnit() ? [] : [unitFile])].find(entryAt);
  if (taken !== undefined) throw new Error(`${taken} is in the way, and not from an archive of Balsa: remove it first`);

  replaceFile(unitFile, readFileSync(join(current, 'share/balsad.service')), 0o644);
  mkdirSync(directory, { recursive: true });
  for (const { name, path } of links) symlinkSync(archiveCommand(name), path);
  linkKubectl(directory);
  if (isHiddenFromSudo(directory) && isWritable(sudoDirectory)) linkForSudo();
  if (existsSync(serviceOptionsFile)) return;
  replaceFile(serviceOptionsFile, readFileSync(join(current, 'share/default')), 0o644, { directoryMode: 0o755 });
}

function removeReleases(directory: string, keep?: string): void {
  for (const name of readdirSync(directory))
    if (name !== keep && /^release-\w{6}$/.test(name)) rmSync(join(directory, name), { recursive: true });
}

/** Call it once balsad runs from the current release: an older daemon still loads files from its own. */
export const removeOldReleases = (): void => removeReleases(home, readlinkSync(current));

/** Removes what `install.sh` and `linkArchive` made, except the options. Other files in /opt/balsa stay. */
export function removeArchive(root: string): void {
  const [installed, inUse, unit] = [join(root, home), join(root, current), join(root, unitFile)];
  for (const path of upgradeFiles) rmSync(join(root, path), { recursive: true, force: true });
  // A second attempt needs the unit, balsactl and its release, so those go last.
  if (entryAt(inUse)?.isSymbolicLink()) removeReleases(installed, readlinkSync(inUse));
  for (const name of ['kubectl', ...commands])
    for (const path of [...commandDirectories, sudoDirectory].map((directory) => join(root, directory, name)))
      if (isOurLink(path)) rmSync(path);
  if (isOurUnit(unit)) rmSync(unit);
  for (const link of ['nodejs', 'current']) rmSync(join(installed, link), { force: true });
  removeReleases(installed);
  // A link or a mount point is the administrator's.
  const entry = lstatSync(installed);
  if (readdirSync(installed).length === 0 && entry.dev === lstatSync(join(root, 'opt/')).dev && entry.isDirectory())
    rmdirSync(installed);
}
