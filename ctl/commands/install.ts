import { type StdioOptions, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Command } from 'commander';
import { allChecks, portableChecks } from '../../daemon/config/checks/problems.ts';
import { addConfigOptions, ConfigError, loadConfig } from '../../daemon/config/config.ts';
import { defaultDataDir } from '../../daemon/config/default-directories.ts';
import { ineffectiveOptions } from '../../daemon/config/ineffective-options.ts';
import { takesValueIn, unreadK3sVariables } from '../../daemon/config/k3s/command-line.ts';
import { copiesDirectory } from '../../daemon/config/k3s/directories.ts';
import { checkK3sNotes } from '../../daemon/config/k3s/load.ts';
import { environmentName } from '../../daemon/config/options.ts';
import { warnOnStderr } from '../../daemon/config/repeated-flags.ts';
import { environmentWarnings } from '../../daemon/config/sources.ts';
import { readMembership, withMembership } from '../../daemon/data-directory/membership-file.ts';
import { holderOf } from '../../daemon/data-directory/run-dir.ts';
import { kubeletLinkOf, unlinkKubeletDirectory } from '../../daemon/kubelet/customary-link.ts';
import { hostChecker } from '../../daemon/kubelet/node/host-checks.ts';
import { containerPolicyCommand, policyBlocksService } from '../../daemon/kubelet/security-modules/selinux-host.ts';
import { notConfirmedExitCode } from '../../daemon/lib/confirm.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { judgeOptions } from '../../daemon/settings/option-problems.ts';
import { NodesService } from '../../proto/generated/balsa/control/v1/nodes.ts';
import { connect } from '../client/connection.ts';
import type { NodesClient } from '../client/services.ts';
import { waitUntilServerMayRestart } from '../cluster/node-obstacles.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { examineAppArmor } from '../doctor/apparmor-check.ts';
import { examineNetwork } from '../doctor/network-checks.ts';
import { examinePressure } from '../doctor/pressure-check.ts';
import { examineSeLinux, isConfinedByDefault } from '../doctor/selinux-check.ts';
import {
  archiveCommand,
  isInArchive,
  linkArchive,
  refuseBesideArchive,
  removeArchive,
  removeOldReleases,
  upgradeUnitFile,
} from '../installation/archive.ts';
import { K3sCopies } from '../installation/k3s-copies.ts';
import { planK3sHost } from '../installation/k3s-host.ts';
import {
  k3sCommandOf,
  k3sVariablesOf,
  unreadInstallerVariables,
  withCopiedFiles,
  withK3sWordsLast,
} from '../installation/k3s-installer.ts';
import { lastLogLines } from '../installation/last-log-lines.ts';
import { linkNode, placeFiles, removeFiles, sourceTree } from '../installation/program-files.ts';
import {
  inheritedProxy,
  installerEnvironment,
  readOptions,
  serviceOptionsFile,
  variablesOf,
  writeOptions,
} from '../installation/service-options.ts';
import { serviceOptionLosses } from '../losses/options.ts';
import { warnOfLosses } from '../losses/report.ts';
import { type OutputFlags, outputOption, tell } from '../output/output.ts';

const unit = 'balsad.service';
const quorumWaitSeconds = 120;
/** This directory exists while systemd runs this host. */
const systemdDirectory = '/run/systemd/system';

function requireRoot(): void {
  if (process.getuid?.() !== 0) throw new Error('this changes the system: run it as root, with sudo');
}

/** A program's output is for the user, and not what this command answers. */
const stdio: StdioOptions = ['inherit', 2, 2];

/** Runs systemctl with its output to the user. Throws an Error that says where to look. */
function systemctl(...args: string[]): void {
  if (!existsSync(systemdDirectory))
    throw new Error('systemd is not running here: start balsad manually, or use --no-start');
  const { status } = spawnSync('systemctl', args, { stdio });
  if (status !== 0) throw new Error(`systemctl ${args.join(' ')} failed: see journalctl -u balsad`);
}

/** Restarts the service and returns when the node is Ready. Shows balsad's last words when it fails. */
async function restart(): Promise<void> {
  process.stderr.write(
    'starting balsad: this ends when the node is Ready (journalctl -fu balsad shows what it waits for)\n',
  );
  const since = `@${Math.floor(Date.now() / 1000)}`;
  try {
    systemctl('restart', unit);
  } catch (error) {
    process.stderr.write(await lastLogLines(unit, since));
    throw error;
  }
}

/** Throws if the node could not become Ready, which the start of the service would wait for without end. */
async function requireUsableHost(optionsFile: string): Promise<void> {
  if (policyBlocksService())
    throw new Error(
      `SELinux: this host's policy needs a module for balsad -> run: ${containerPolicyCommand()} && balsactl install`,
    );
  const given = loadConfig({}, readOptions(optionsFile));
  const config = withMembership(given, readMembership(given.dataDir));
  if (!config.role.includes('agent')) return;
  // Starts D-Bus, as balsad's unit would. The later checks report a failure.
  spawnSync('systemctl', ['start', 'dbus.socket'], { stdio: 'ignore' });
  const problems = await hostChecker(config)();
  if (problems.length > 0)
    throw new Error(
      `no pod can start on this host:\n  ${problems.join('\n  ')}\nbalsad is installed, and starts at the next boot or with balsactl install`,
    );
}

/** Pods and their volumes outlive a restart, so only the quorum can need this node's balsad, and only if that runs. */
async function waitForQuorum(optionsFile: string): Promise<void> {
  const given = loadConfig({}, readOptions(optionsFile));
  const { nodeName, dataDir, runDir } = withMembership(given, readMembership(given.dataDir));
  const kubeconfig = join(dataDir, 'admin.kubeconfig');
  if (!existsSync(kubeconfig) || holderOf(runDir) === undefined) return;

  let client: NodesClient;
  try {
    client = connect({ kubeconfig }, NodesService);
  } catch (error) {
    return warnOnStderr(`not checked whether the quorum needs ${nodeName}: ${errorMessage(error)}`);
  }
  using nodes = client;
  await waitUntilServerMayRestart(nodes, nodeName, quorumWaitSeconds, warnOnStderr);
}

/** These faults do not keep a node from becoming Ready. */
async function warnOfHost(optionsFile: string): Promise<void> {
  const config = loadConfig({}, readOptions(optionsFile));
  const { dataDir, runDir, role } = config;
  const network = await examineNetwork({ dataDir, runDir, server: role.includes('server') });
  const findings = [...network, ...(await examinePressure(config)), ...examineSeLinux(), ...(await examineAppArmor())];
  for (const { check, verdict, found, advice } of findings)
    if (verdict === 'warning') warnOnStderr(`${check}: ${found} -> ${advice}`);
}

const ownPath = fileURLToPath(import.meta.url);

/** Puts in place what this kind of installation still lacks: nothing for a package, all for a source tree. */
function placeProgram(root: string): void {
  if (isInArchive(ownPath)) {
    if (root !== '/')
      throw new UsageError('--root cannot be used with the archive, which runs only in /opt/balsa: leave it out');
    linkArchive();
    return;
  }
  if (root === '/') refuseBesideArchive();
  const tree = sourceTree(ownPath);
  if (tree === undefined) return;
  placeFiles(tree, root);
  if (root === '/') linkNode(root, process.execPath);
}

/** Prepares balsactl's command line for its parser, if the command is `install`. */
export function withInstallWords(program: Command, words: readonly string[]): readonly string[] {
  if (words[0] !== 'install') return words;
  const install = program.commands.find((command) => command.name() === 'install')!;
  // The file is closed to other users, whom the command refuses.
  const installed = process.getuid?.() === 0 ? readOptions(serviceOptionsFile) : {};
  return ['install', ...withK3sWordsLast(words.slice(1), takesValueIn(program, install), process.env, installed)];
}

type InstallFlags = OutputFlags & Record<string, unknown> & { root: string; start: boolean; force?: boolean };

/** Checks the options, so that wrong ones are told now and not in the journal. Returns what the service needs. Writes nothing. */
function planOptions(k3sWords: readonly string[], flags: InstallFlags, options: string) {
  const k3s = k3sCommandOf(k3sWords);
  // An image is for another network than this shell's, and its options may name files that only exist there.
  const proxy = flags.root === '/' ? inheritedProxy(readOptions(options), installerEnvironment(options)) : {};
  const given = { ...proxy, ...variablesOf(flags) };
  const installed = flags.root === '/' ? readOptions(options) : {};
  const isK3sGiven = k3s !== undefined || Boolean(flags['k3sConfig']);
  const root = flags.root === '/' ? '/' : undefined;
  const host = isK3sGiven ? planK3sHost({ flags, command: k3s, installed, environment: process.env, root }) : undefined;
  const config = host?.config ?? loadConfig(flags, installed);
  const judged = judgeOptions(config, flags.root === '/' ? allChecks : portableChecks);
  if (judged.refusals.length > 0) throw new ConfigError(judged.refusals.join('\n'));
  const warnings = [
    ...judged.warnings,
    ...ineffectiveOptions(config).filter((warning) => warning.startsWith('--token ')),
    ...environmentWarnings({ ...readOptions(options), ...given }, options),
    ...(isK3sGiven ? unreadInstallerVariables(process.env) : unreadK3sVariables(process.env)),
  ];
  for (const warning of warnings) warnOnStderr(warning);
  checkK3sNotes(host ?? config.k3s, warnOnStderr);
  const copies = host?.copies ?? new K3sCopies(config.k3s?.dataDir);
  const variables = {
    ...(root !== undefined && isConfinedByDefault(config) && { [environmentName('selinux')]: 'true' }),
    ...host?.variables,
    ...withCopiedFiles(given, copies),
    ...(isK3sGiven && k3sVariablesOf(config, k3s, copies, flags.start && flags.root === '/')),
  };
  return { variables, copies };
}

/** `balsactl install [balsad's options]` and `balsactl uninstall`. */
export function addInstall(program: Command): void {
  addConfigOptions(program.command('install'))
    .description('install balsad as a systemd service with the given balsad options, and start it')
    .argument('[k3s...]', 'server or agent, with the flags of k3s')
    .option('--root <directory>', 'put the files below this directory, as for an image; starts nothing', '/')
    .option('--no-start', 'install without starting the service')
    .option('--force', 'restart a server even if the cluster has no quorum meanwhile')
    .addOption(outputOption())
    .action(async (k3sWords: string[], flags: InstallFlags) => {
      requireRoot();
      // The service does not inherit this shell's variables.
      if (flags['join'] !== undefined) flags['token'] ??= process.env[environmentName('token')] || undefined;
      const options = join(flags.root, serviceOptionsFile);
      const { variables, copies } = planOptions(k3sWords, flags, options);
      warnOfLosses(serviceOptionLosses(readOptions(options), variables));
      placeProgram(flags.root);
      copies.write(flags.root);
      const notes = copies.writeCarried(flags.root, (line) => process.stderr.write(`${line}\n`));
      checkK3sNotes({ notes }, warnOnStderr);
      writeOptions(options, variables);
      if (!copies.isEmpty)
        process.stderr.write(`balsad reads its own copy of k3s's configuration, in ${copiesDirectory}\n`);
      tell(flags, `options are in ${options}`, { options, running: false });
      if (flags.root !== '/' || !flags.start) return;
      systemctl('daemon-reload');
      systemctl('enable', unit);
      await requireUsableHost(options);
      if (!flags.force) await waitForQuorum(options);
      await restart();
      // The node has joined, so the token is removed from its options.
      if (flags['token'] !== undefined) writeOptions(options, { [environmentName('token')]: undefined });
      if (isInArchive(ownPath)) removeOldReleases();
      await warnOfHost(options);
      tell(flags, 'balsad runs, and starts with this host: see balsactl status on a server', {
        options,
        running: true,
      });
    });
  program
    .command('uninstall')
    .description("stop balsad and remove the service; the cluster's data on this host is kept")
    .option('--clean', 'also stop every pod and remove the data directory, with its volumes, snapshots and your files')
    .option('--keep-volumes', 'with --clean: keep local-path volumes, snapshots and your own files')
    .option('-y, --yes', 'with --clean: do not ask before deleting what cannot be had back')
    .addOption(outputOption())
    .action(async (flags: OutputFlags & { clean?: boolean; keepVolumes?: boolean; yes?: boolean }) => {
      const cleanFlags = [...(flags.keepVolumes ? ['--keep-volumes'] : []), ...(flags.yes ? ['--yes'] : [])];
      if (!flags.clean && cleanFlags.length > 0) throw new UsageError('--keep-volumes and --yes need --clean');
      requireRoot();
      const fromArchive = isInArchive(ownPath);
      if (!fromArchive) refuseBesideArchive();
      // Without systemd there is no service to stop: balsad was only put in place, as with install --no-start.
      const isService = existsSync(systemdDirectory);
      // The upgrade unit would start balsad again.
      const units = isService ? [...(existsSync(upgradeUnitFile) ? [basename(upgradeUnitFile)] : []), unit] : [];
      const unitsThat = (query: string) => units.filter((name) => spawnSync('systemctl', [query, name]).status === 0);
      const [enabled, active] = flags.clean ? [unitsThat('is-enabled'), unitsThat('is-active')] : [[], []];
      for (const name of units) systemctl('disable', '--now', name);

      // Only a stopped balsad can tell what would be lost. Its pods run on while it asks.
      const balsad = fromArchive ? archiveCommand('balsad') : '/usr/bin/balsad';
      const status = flags.clean ? spawnSync(balsad, ['--clean', ...cleanFlags], { stdio }).status : 0;
      if (status === notConfirmedExitCode) {
        for (const name of enabled) systemctl('enable', name);
        for (const name of active) systemctl('start', '--no-block', name);
        throw new Error('balsad is still installed, with all its data');
      }
      if (status !== 0)
        throw new Error(
          `${balsad} --clean did not finish, so balsad is still installed${isService ? ': systemctl enable --now balsad starts it again' : ''}`,
        );
      await unlinkKubeletDirectory(kubeletLinkOf(defaultDataDir));
      const packaged = !fromArchive && spawnSync('dpkg', ['-S', '/usr/bin/balsad'], { stdio: 'ignore' }).status === 0;
      if (packaged)
        return tell(flags, 'balsad is stopped; the program is a package: apt-get remove balsa', { removed: false });
      if (fromArchive) removeArchive('/');
      else removeFiles('/');
      if (isService) systemctl('daemon-reload');
      tell(flags, `balsad is ${isService ? 'stopped and ' : ''}removed`, { removed: true });
    });
}
