// Every command says here whether it removes or replaces something, and where it tells the user.
import { readFileSync } from 'node:fs';
import type { Command } from 'commander';
import t from 'tap';
import { balsadCommand } from '../../daemon/node/command-line.ts';
import { pathOf, withDescendants } from '../command-line/command-tree.ts';
import { program } from '../program.ts';

const removesNothing = [
  ...['status', 'get', 'describe', 'why', 'events', 'history', 'trace', 'explain', 'logs', 'top nodes', 'top pods'],
  ...['exec', 'attach', 'port-forward', 'console', 'doctor', 'completion', 'daemon logs', 'cert list', 'plugin list'],
  ...['rollout status', 'rollout history', 'rollout pause', 'node cordon', 'node uncordon', 'image list'],
  ...['token create', 'token list', 'member list', 'member promote', 'leader transfer', 'config list', 'config get'],
  ...['snapshot save', 'snapshot status', 'snapshot list', 'volume list', 'volume backup', 'volume backups'],
  ...['migrate check', 'migrate volumes', 'secrets-encrypt status', 'dev up', 'dev list', 'dev envtest', 'kubeconfig'],
  ...['balsad join', 'balsad server', 'balsad agent', 'balsad crio-config', 'access grant', 'silence'],
];

/** These remove or replace only what their command line names. */
const removesWhatItNames = [
  ...['token delete', 'member remove', 'member demote', 'plugin remove', 'image remove', 'run'],
  ...['volume cancel', 'volume accept', 'secrets-encrypt rotate', 'upgrade', 'access revoke'],
];

/** These take more with them. Each has the file that names the loss, and the code in it that does. */
const namesLosses: Readonly<Record<string, readonly [file: string, code: string]>> = {
  apply: ['ctl/commands/apply.ts', 'manifestLosses('],
  edit: ['ctl/commands/edit.ts', 'updateLosses('],
  scale: ['ctl/commands/scale.ts', 'scaleLosses('],
  delete: ['ctl/commands/delete.ts', 'deletionLosses('],
  label: ['ctl/commands/label.ts', 'warnOfLosses('],
  annotate: ['ctl/commands/label.ts', 'warnOfLosses('],
  undo: ['ctl/undo/run.ts', 'formatPreview(plan'],
  'rollout restart': ['ctl/commands/rollout.ts', 'rolloutLosses('],
  'rollout resume': ['ctl/commands/rollout.ts', 'rolloutLosses('],
  'rollout undo': ['ctl/commands/rollout.ts', 'rolloutLosses('],
  'node drain': ['ctl/commands/node.ts', 'drainLosses('],
  'node remove': ['daemon/cluster/control/node-removal.ts', 'evictionLosses('],
  'config set': ['ctl/commands/config.ts', 'settingLosses('],
  'config unset': ['ctl/commands/config.ts', 'settingLosses('],
  'image import': ['ctl/commands/image.ts', 'warnOfLosses('],
  'snapshot schedule': ['ctl/commands/snapshot.ts', 'scheduleLosses('],
  'snapshot restore': ['ctl/commands/snapshot.ts', 'the previous data is kept in'],
  'volume restore': ['ctl/volumes/restore.ts', 'confirm('],
  'volume move': ['ctl/commands/volume.ts', 'claimUserLosses('],
  'volume convert': ['ctl/commands/volume.ts', 'claimUserLosses('],
  'volume use-copy': ['ctl/volumes/copies.ts', 'warnOfLosses('],
  'volume discard-copy': ['ctl/volumes/copies.ts', 'warnOfLosses('],
  'volume remove': ['ctl/volumes/remove.ts', 'warnOfLosses('],
  'migrate export': ['ctl/migrate/export/export.ts', 'warnOfLosses('],
  'migrate import': ['ctl/migrate/import/import.ts', 'that it created are removed'],
  'ca rotate': ['ctl/commands/ca.ts', 'warnOfLosses('],
  compact: ['ctl/commands/server.ts', 'warnOfLosses('],
  'support-bundle': ['ctl/commands/support-bundle.ts', 'warnOfLosses('],
  'dev down': ['ctl/dev/clusters.ts', 'warnOfLosses('],
  install: ['ctl/commands/install.ts', 'serviceOptionLosses('],
  uninstall: ['daemon/node/clean.ts', 'confirmFiles('],
  'balsad leave': ['daemon/cluster/control/node-removal.ts', 'evictionLosses('],
  'balsad rejoin': ['daemon/node/rejoin.ts', 'describeKept('],
};

const commandsOf = (root: Command): string[] =>
  withDescendants(root)
    .filter(({ commands }) => commands.length === 0)
    .map((command) => pathOf(command).join(' '));

t.test('every command says whether it removes something', async (t) => {
  const ignore = (): void => {};
  const ofBalsad = commandsOf(balsadCommand(ignore, ignore)).map((name) => `balsad ${name}`);
  t.strictSame(
    [...removesNothing, ...removesWhatItNames, ...Object.keys(namesLosses)].sort(),
    [...commandsOf(program), ...ofBalsad].sort(),
  );
});

t.test('the table points to code that exists', async (t) => {
  for (const [command, [file, code]] of Object.entries(namesLosses))
    t.ok(
      readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8').includes(code),
      `${command}: ${code} in ${file}`,
    );
});
