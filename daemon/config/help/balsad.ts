import type { Command, Help } from 'commander';
import { nodeOptionSections } from './node-options.ts';
import { type Example, formatPage } from './page.ts';

/** The examples in balsad's help, keyed by the name of the command. */
export const balsadExamples: Readonly<Record<string, readonly Example[]>> = {
  balsad: [
    ['Start a cluster on this machine', 'sudo balsad'],
    ['Add this machine to a cluster', 'sudo balsad join 192.0.2.10 --token-file token.txt'],
    ['Stop the node and its pods, and keep all data', 'sudo balsad --stop-all'],
  ],
  join: [
    ['Join as an agent, which runs pods', 'sudo balsad join 192.0.2.10 --token-file token.txt'],
    ['Join as another server', 'sudo balsad join 192.0.2.10 --role server,agent --token "$TOKEN"'],
  ],
  leave: [['Take this node out of its cluster', 'sudo balsad leave']],
  rejoin: [['Replace expired or lost certificates', 'sudo balsad rejoin 192.0.2.10 --token "$TOKEN"']],
  'crio-config': [['Print the configuration for CRI-O', 'balsad crio-config']],
  server: [["Start a server with k3s's flags", 'sudo balsad server --disable servicelb']],
  agent: [["Join with k3s's flags", 'sudo balsad agent --server https://192.0.2.10:6443 --token "$TOKEN"']],
};

export const formatBalsadHelp = (command: Command, help: Help): string =>
  formatPage(command, help, {
    examples: balsadExamples[command.name()] ?? [],
    sections: {
      ...nodeOptionSections(command, help),
      Commands: command.commands.map((each) => [help.subcommandTerm(each), each.description()]),
    },
    footer:
      'Run balsad --help-all for every option, and balsactl --help to manage the cluster or to install this node as a service.',
  });
