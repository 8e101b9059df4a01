// Plans the takeover of this machine's k3s. Each flag, variable and file is carried over, or reported with a remedy.
import { existsSync, lstatSync, readFileSync, readlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { defaultDataDir } from '../../daemon/config/default-directories.ts';
import {
  defaultK3sConfig,
  defaultK3sDataDir,
  isK3sPath,
  k3sConfigDirectory,
} from '../../daemon/config/k3s/directories.ts';
import type { K3sNote } from '../../daemon/config/k3s/k3s-config.ts';
import { isNewNode, type K3sCommand } from '../../daemon/config/k3s/load.ts';
import { type K3sRole, k3sConfigFiles, lastText, readK3sConfigFiles } from '../../daemon/config/k3s/settings.ts';
import { k3sUserFiles, type UserFile, unknownFile } from '../../daemon/config/k3s/user-files.ts';
import { type Config, environmentName } from '../../daemon/config/options.ts';
import { givenOptions } from '../../daemon/config/sources.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { isCopyOfUnit, withoutOmitted } from './k3s-copied-flags.ts';
import { includesHost, K3sCopies } from './k3s-copies.ts';
import { loadWithK3s } from './k3s-installer.ts';
import { findK3sServices, type K3sService } from './k3s-service.ts';
import { copyStaticPods, staticPodsDirectory } from './k3s-static-pods.ts';
import { copiedVariables } from './k3s-variables.ts';
import { inheritedProxy } from './service-options.ts';
import { namesIn } from './systemd-unit.ts';

type Variables = Record<string, string>;

export interface HostRequest {
  /** Balsa's own flags, as opposed to k3s's. */
  readonly flags: Readonly<Record<string, unknown>>;
  readonly command: K3sCommand | undefined;
  /** The environment variables that balsad's service already has. */
  readonly installed: Variables;
  readonly environment: NodeJS.ProcessEnv;
  /**
   * The directory that holds the machine's /etc. Undefined when installing into a machine image, which
   * will run on other machines.
   */
  readonly root: string | undefined;
}

export interface HostPlan {
  readonly config: Config;
  readonly copies: K3sCopies;
  /** The environment variables to set for balsad's service. */
  readonly variables: Variables;
  readonly notes: readonly K3sNote[];
}

const podsVariable = environmentName('podManifestPath');

/** The files in /etc/rancher that are k3s's own, or that the installer reads. */
const knownInEtc: Readonly<Record<string, RegExp>> = {
  [k3sConfigDirectory]: /^(\.|(config\.yaml(\.d)?|k3s\.yaml)$)/,
  '/etc/rancher/node': /^(\.|(id|password)$)/,
};

const otherFilesInEtc = (root: string): UserFile[] =>
  Object.entries(knownInEtc).flatMap(([directory, known]) =>
    namesIn(join(root, directory))
      .filter((name) => !known.test(name))
      .map((name) => ({ source: join(root, directory, name), reason: unknownFile })),
  );

/**
 * Warns of CNI directories that are symlinks into k3s's folders, which k3s's uninstall deletes. Ansible roles create
 * such links, so that a network plugin's pods find k3s's CNI folders at the usual paths.
 */
const cniLinksIntoK3s = (root: string, k3sDataDir: string): K3sNote[] =>
  ['/etc/cni/net.d', '/opt/cni/bin']
    .map((path) => join(root, path))
    .filter((path) => lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink())
    .filter((path) => isK3sPath(resolve(path, '..', readlinkSync(path)), k3sDataDir))
    .map((source) => ({
      source,
      reason: "it links to a folder that k3s's uninstall deletes: replace the link by a copy of that folder",
    }));

/**
 * Warns if k3s's data directory is a symlink, because Balsa's data does not follow that link. Terraform modules create
 * such links to keep the data on a disk that outlives the machine.
 */
function linkedDataDir(k3sDataDir: string, dataDir: string): K3sNote[] {
  const link = [k3sDataDir, resolve(k3sDataDir, '..')].find((path) =>
    lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink(),
  );
  if (link === undefined) return [];
  return [
    {
      source: link,
      reason: `it links to ${readlinkSync(link)}, and Balsa's data goes to ${dataDir}: to keep it on that disk, give --data-dir before the word server or agent`,
    },
  ];
}

/** Plans copies of the files that the user has added to k3s's directories. Returns a note for each such file that is not copied. */
function copyUserFiles(config: Config, service: K3sService | undefined, copies: K3sCopies, root: string): K3sNote[] {
  const { settings, dataDir } = config.k3s!;
  copies.keepSettings(settings);
  const files = [...k3sUserFiles(dataDir), ...otherFilesInEtc(root)];
  const withKeptPaths = (file: string): string =>
    readFileSync(file, 'utf8').replace(/(?<=["'])\/[^"'\n]+/g, (path) => copies.keep(path));
  for (const { source, copyTo } of files)
    if (copyTo !== undefined)
      copies.carry(
        source,
        join(config.dataDir, copyTo),
        source.endsWith('/hosts.toml') ? withKeptPaths(source) : undefined,
      );
  // An unknown file needs no note if settings were read from it, or if a setting names it: that setting is checked separately.
  const values = [...settings.values(), ...(service?.environment.values() ?? [])].flat();
  const isNamed = (path: string): boolean =>
    values.some(({ text, source }) => text.includes(path) || source.startsWith(path));
  return files.flatMap(({ source, reason }) =>
    reason === undefined || copies.hasCopyOf(source) || (reason === unknownFile && isNamed(source))
      ? []
      : [{ source, reason }],
  );
}

/** Adds a remedy to a note. k3s's unit must stay unchanged for a rollback, so the remedy is a command-line flag. */
function withWayOut(note: K3sNote, { k3s }: Config, service: K3sService | undefined): K3sNote {
  const ofService = [...(service?.flags.values() ?? []), ...(service?.environment.values() ?? [])].flat();
  const source = ofService.find((value) => `${note.source} `.startsWith(`${value.source} `))?.source;
  const flag = [...k3s!.settings].find(([, values]) => values.some((value) => value.source === source))?.[0];
  if (!note.isVital || flag === undefined) return note;
  return { ...note, reason: `${note.reason}. To leave out the service's ${flag}, add --${flag}= to balsactl install` };
}

const unreadServices = (services: readonly K3sService[], reason: string): K3sNote[] =>
  services.map(({ file }) => ({ source: file, reason }));

/**
 * Warns of the k3s settings that the previous `balsactl install` saved and this one lacks. The previous installation
 * may have taken them from a k3s unit that has since been removed.
 */
function droppedKeys(installed: Variables, { k3s }: Config): K3sNote[] {
  const before = readK3sConfigFiles(k3sConfigFiles(installed[environmentName('k3sConfig')] ?? ''), []);
  return [...before.keys()]
    .filter((name) => lastText(before, name) && !k3s!.settings.has(name))
    .map((name) => ({
      source: name,
      reason: `only the last installation had it: to keep it, install again with --${name}`,
    }));
}

function takeOver(request: HostRequest, role: K3sRole, root: string, isNew: boolean): HostPlan {
  const { flags, command, environment } = request;
  const services = findK3sServices(root);
  const service = services.find((one) => one.role === role) ?? services.find((one) => one.role === undefined);
  const instead = service === undefined ? `it runs no ${role}` : `${service.file} is read instead`;
  const others = services.filter((one) => one !== service);
  const notes = unreadServices(others, `${instead}: give the flags that you need after the word ${role}`);
  const installed = { ...request.installed };
  if (installed[podsVariable] === staticPodsDirectory) delete installed[podsVariable];
  const load = (from: K3sService | undefined, into: K3sNote[]): Config =>
    loadWithK3s(flags, command, installed, environment, { service: from, root, isNew, notes: into });
  const inherited =
    service && command && isCopyOfUnit(command, service)
      ? withoutOmitted(service, command, load(service, []).k3s!.notes, notes)
      : service;
  const config = load(inherited, notes);
  notes.push(...config.k3s!.notes.map((note) => withWayOut(note, config, service)));
  const copies = new K3sCopies(config.k3s!.dataDir, true);
  // Once the node has started, the user may edit or remove its files and variables, so they are not copied from k3s again.
  if (!isNew)
    return { config, copies, variables: {}, notes: [...notes, ...(service ? [] : droppedKeys(installed, config))] };
  const present = { ...installed, ...inheritedProxy(installed, environment) };
  const variables = copiedVariables(service?.environment ?? new Map(), config.k3s!.settings, present, copies);
  const hasOwnPods = flags['podManifestPath'] !== undefined || podsVariable in installed;
  if (!hasOwnPods && copyStaticPods(config, copies, notes)) variables[podsVariable] = staticPodsDirectory;
  notes.push(...(service?.notes ?? []), ...copyUserFiles(config, service, copies, root));
  notes.push(...cniLinksIntoK3s(root, config.k3s!.dataDir), ...linkedDataDir(config.k3s!.dataDir, config.dataDir));
  return { config, copies, variables, notes };
}

/** Plans an installation with k3s's configuration. Writes nothing. Throws ConfigError. */
export function planK3sHost(request: HostRequest): HostPlan {
  const { flags, command, installed, environment, root } = request;
  const dataDir = givenOptions({ ...flags, k3sConfig: '' }, installed).get('dataDir')?.value ?? defaultDataDir;
  const isNew = isNewNode(String(dataDir));
  // The flags of k3s's service are read only for a new node, or for one that was installed with them. Any other
  // node must keep its name and its address ranges, which those flags could change.
  if (root !== undefined && command !== undefined && (isNew || includesHost(installed[environmentName('k3sConfig')])))
    return takeOver(request, command.role, root, isNew);
  const config = loadWithK3s(flags, command, installed, environment);
  const unread = unreadServices(
    root === undefined ? [] : findK3sServices(root),
    'its flags and variables are read only for a new node, by balsactl install server or agent: give those that you need',
  );
  return {
    config,
    copies: new K3sCopies(config.k3s!.dataDir),
    variables: {},
    notes: [...unread, ...config.k3s!.notes],
  };
}

/** Returns whether this machine is a k3s server or agent. An agent may also have an unused server unit. */
function roleOfHost(services: readonly K3sService[], root: string): K3sRole {
  const server = services.find(({ role }) => role === 'server');
  const dataDir = (server && lastText(server.flags, 'data-dir')) || join(root, defaultK3sDataDir);
  if (server !== undefined && existsSync(join(dataDir, 'server/tls'))) return 'server';
  return services.some(({ role }) => role === 'agent') ? 'agent' : 'server';
}

/**
 * Returns the k3s settings of this machine that a first `balsactl install server|agent --server=...` would not honour.
 * The list is empty if the machine has no k3s. The function changes nothing, and its notes contain no secrets.
 */
export function k3sHostNotes(root = '/'): { source: string; reason: string; isVital?: boolean }[] {
  try {
    const services = findK3sServices(root);
    const hasFiles =
      k3sConfigFiles(join(root, defaultK3sConfig)).length > 0 || existsSync(join(root, defaultK3sDataDir));
    if (services.length === 0 && !hasFiles) return [];
    const role = roleOfHost(services, root);
    const command = { role, settings: new Map([['server', [{ text: '', source: '--server' }]]]) };
    return [...takeOver({ flags: {}, command, installed: {}, environment: {}, root }, role, root, true).notes];
  } catch (error) {
    const isRoot = process.getuid?.() === 0;
    const wayOut = isRoot ? 'correct that before balsactl install' : 'run this command with sudo';
    return [{ source: "k3s's configuration", reason: `${errorMessage(error)}: ${wayOut}`, isVital: isRoot }];
  }
}
