import { Command, Option } from 'commander';
import { addConfigOptions, withSwitchValues } from '../config/config.ts';
import { formatBalsadHelp } from '../config/help/balsad.ts';
import { resolveBalsadWords } from '../config/help/balsad-words.ts';
import { splitK3sCommand, takesValueIn } from '../config/k3s/command-line.ts';
import { type Warn, warnOfReplacedFlags } from '../config/repeated-flags.ts';
import { buildVersion } from '../lib/version.ts';
import { addCleanOptions } from './clean.ts';

type Flags = Record<string, unknown>;

function addSubcommands(command: Command, warn: Warn, onFlags: (flags: Flags) => void): void {
  addConfigOptions(command.command('join <server>'), warn)
    .description('Runs a node that joins the cluster of <server>, given as host[:port]. The same as --join.')
    .exitOverride()
    .action((server: string, own: Flags) => {
      onFlags({ ...command.opts(), ...own, join: server });
    });

  addConfigOptions(command.command('leave'), warn)
    .description('Takes this node out of its cluster for good. Its pods move to other nodes, and its balsad stops.')
    .option(
      '--force',
      'do not wait until its replicated volumes can do without this node; also delete pods without a controller',
    )
    .option('--delete-emptydir-data', 'also delete the files in emptyDir volumes')
    .option('--leave-volumes', 'leave even if this node has volumes; their data stays on its disk')
    .option('--yes', 'do not ask before pods, files or images are lost')
    .exitOverride()
    .action((own: Flags) => {
      onFlags({ ...command.opts(), ...own, leave: true });
    });

  addConfigOptions(command.command('rejoin <server>'), warn)
    .description(
      "Replaces this node's certificates and store with new ones from <server>, then exits. With --role server,agent it makes an agent a server. Pods, volumes, images and your files stay.",
    )
    .exitOverride()
    .action((server: string, own: Flags) => {
      onFlags({ ...command.opts(), ...own, join: server, rejoin: true });
    });

  addConfigOptions(command.command('crio-config'), warn)
    .description('Prints the file for /etc/crio/crio.conf.d/ that makes CRI-O the runtime of this node.')
    .exitOverride()
    .action((own: Flags) => {
      // The endpoint is set because --cgroup-driver is accepted only together with a container runtime endpoint.
      onFlags({ ...command.opts(), ...own, containerRuntimeEndpoint: 'unix:///run/crio/crio.sock', crioConfig: true });
    });

  // `server` and `agent` are registered only to appear in the help. `splitK3sCommand` removes these
  // words before the parser sees them.
  for (const role of ['server', 'agent'])
    command
      .command(`${role} [flags...]`)
      .description(`Runs one node as k3s ${role} would: with k3s's flags, K3S_* variables and config.yaml.`)
      .exitOverride()
      .action(() => command.error(`error: ${role} may be given once`));
}

/** Returns balsad's parser, which runs nothing: `onFlags` gets the flags, with the subcommand as one of them. */
export function balsadCommand(warn: Warn, onFlags: (flags: Flags) => void): Command {
  const command = addCleanOptions(
    addConfigOptions(new Command('balsad').configureHelp({ formatHelp: formatBalsadHelp }), warn),
  )
    .addOption(
      new Option(
        '--cluster-reset',
        'after a majority of the servers is lost: save a snapshot, make this server the only one, then exit',
      ).conflicts('clean'),
    )
    .addOption(
      new Option(
        '--move-to-etcd <file>',
        "save this stopped server's store as a snapshot for an external etcd, move the store aside, then exit",
      ).conflicts(['clean', 'clusterReset']),
    )
    .addOption(
      new Option('--stop-all', "stop this node's balsad, pods, DNS and Ingress, keep all data, then exit").conflicts([
        'clean',
        'clusterReset',
        'moveToEtcd',
      ]),
    )
    .description('Runs one node of a Balsa cluster in the foreground.')
    .version(buildVersion, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'show the common options')
    .helpCommand(false)
    .exitOverride()
    .action(() => {
      onFlags(command.opts());
    });

  addSubcommands(command, warn, onFlags);
  warnOfReplacedFlags(command, warn);
  return command;
}

/**
 * Parses balsad's arguments into flags. A k3s-style `server` or `agent` command is returned in the field `k3s`. Throws
 * ConfigError or CommanderError. CommanderError is also thrown after the help has been printed.
 */
export function readCommandLine(args: readonly string[], warn: Warn): Flags {
  const flags: Flags = {};
  const command = balsadCommand(warn, (parsed) => Object.assign(flags, parsed));
  const { words, k3s } = splitK3sCommand(args, takesValueIn(command));
  const asksRoleHelp = k3s !== undefined && words.some((word) => word === '--help' || word === '-h');
  command.parse(resolveBalsadWords(command, asksRoleHelp ? ['help', k3s.role] : withSwitchValues(words)), {
    from: 'user',
  });
  return { ...flags, k3s };
}
