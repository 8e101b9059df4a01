// Every command says here whether it removes or replaces something, and a test shows that it tells the user.

import { promisify } from 'node:util';
import { type MethodDefinition, Server, ServerCredentials } from '@grpc/grpc-js';
import type { Command } from 'commander';
import t, { type Test } from 'tap';
import { balsadCommand } from '../../daemon/node/command-line.ts';
import { controlServerName } from '../../daemon/transport/grpc/channel-options.ts';
import { grpcStatus } from '../../daemon/transport/grpc/status.ts';
import { createCa, issue } from '../../daemon/transport/tls/certificate.ts';
import {
  BackupsService,
  EraseTrashResponse,
  RestoreBackupResponse,
} from '../../proto/generated/balsa/control/v1/backups.ts';
import {
  ControlService,
  ListSnapshotsResponse,
  SnapshotSchedule,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { ListSettingsResponse, SettingsService } from '../../proto/generated/balsa/control/v1/settings.ts';
import { CopyResponse, VolumesService } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { pathOf, withDescendants } from '../command-line/command-tree.ts';
import { program } from '../program.ts';

const removesNothing = [
  ...['status', 'get', 'describe', 'why', 'events', 'history', 'trace', 'explain', 'logs', 'top nodes', 'top pods'],
  ...['exec', 'attach', 'port-forward', 'console', 'doctor', 'completion', 'daemon logs', 'cert list', 'plugin list'],
  ...['rollout status', 'rollout history', 'rollout pause', 'node cordon', 'node uncordon', 'image list'],
  ...['token create', 'token list', 'member list', 'member promote', 'leader transfer', 'config list', 'config get'],
  ...[
    'snapshot save',
    'snapshot status',
    'snapshot decrypt',
    'snapshot list',
    'volume list',
    'volume backup',
    'volume backups',
    'volume trash',
  ],
  ...['migrate check', 'migrate volumes', 'secrets-encrypt status', 'dev up', 'dev list', 'dev envtest', 'kubeconfig'],
  ...['balsad join', 'balsad server', 'balsad agent', 'balsad crio-config', 'access grant', 'silence'],
];

/** These remove or replace only what their command line names. */
const removesWhatItNames = [
  ...['token delete', 'member remove', 'member demote', 'run'],
  ...['volume cancel', 'volume accept', 'secrets-encrypt rotate', 'upgrade', 'access revoke'],
];

/** These take more with them, and name it. A test in test/integration/ runs each on a cluster, and reads what it says. */
const namesLossesOnCluster = [
  // balsactl/losses.test.ts
  ...['apply', 'edit', 'scale', 'delete', 'label', 'annotate', 'rollout restart', 'rollout resume', 'rollout undo'],
  ...['node drain', 'node remove', 'volume move', 'volume convert', 'volume remove', 'compact', 'ca rotate'],
  ...['support-bundle', 'migrate export', 'dev down', 'install'],
  'undo', // balsactl/undo.test.ts
  'migrate import', // balsactl/migrate-import.test.ts
  'image remove', // cluster/cluster-image-sharing.test.ts
  'image import', // daemon/defaults.test.ts
  'snapshot restore', // cluster/cluster-recovery.test.ts
  'balsad rejoin', // cluster/cluster-recovery.test.ts
];

/** These take more with them, in code that they share with `node remove` and `balsad --clean`. */
const namesLossesAsAnother = ['balsad leave', 'uninstall'];

/** A server's replies. Any other call fails. */
type Replies = readonly (readonly [method: MethodDefinition<object, object>, response: object])[];

const option = { name: 'tls-san', value: 'a.example,b.example', source: 'cluster' };
const settings: Replies = [
  [SettingsService.list, ListSettingsResponse.create({ options: [option] })],
  [SettingsService.change, { answers: [] }],
];
const copyLoss = CopyResponse.create({ copyId: '1', losses: ['the copy on b has 3 writes that no other has'] });
const backup = { claim: 'data', time: '2026-01-05T06:00:00Z' };

/** These take more with them too, but need a state that a test cluster cannot have. */
const namesLosses: Readonly<Record<string, { words: string; replies: Replies; loss: RegExp }>> = {
  'config set': { words: 'tls-san=a.example', replies: settings, loss: /^Warning: tls-san loses b\.example:/m },
  'config unset': {
    words: 'tls-san',
    replies: settings,
    loss: /^Warning: this removes tls-san=a\.example,b\.example/m,
  },
  'snapshot schedule': {
    words: '--every=2h',
    replies: [
      [ControlService.listSnapshots, ListSnapshotsResponse.create({ schedule: { everySeconds: 3600n, keep: 5 } })],
      [ControlService.scheduleSnapshots, SnapshotSchedule.create({ everySeconds: 7200n })],
    ],
    loss: /^Warning: this replaces the schedule: every .*, the last 5 /m,
  },
  'plugin remove': { words: 'guard', replies: [], loss: /only copy of the plugin guard\n.*add --yes/ },
  'volume use-copy': {
    words: 'data --node=b --yes',
    replies: [[VolumesService.useCopy, copyLoss]],
    loss: /^Warning: the copy on b/m,
  },
  'volume discard-copy': {
    words: 'data --node=b --yes',
    replies: [[VolumesService.discardCopy, copyLoss]],
    loss: /^Warning: the copy on b/m,
  },
  'volume erase': {
    words: 't1a2b3c4',
    replies: [
      [BackupsService.eraseTrash, EraseTrashResponse.create({ entries: [{ ...backup, trashCause: 'Deleted' }] })],
    ],
    loss: /^Warning: this erases the files of data in the trash.*\n.*add --yes/m,
  },
  'volume restore': {
    words: 'data',
    replies: [[BackupsService.restore, RestoreBackupResponse.create({ backup, pods: ['db-0'] })]],
    loss: /^This replaces all files of default\/data .*stops .*db-0/m,
  },
};

const commandsOf = (root: Command): string[] =>
  withDescendants(root)
    .filter(({ commands }) => commands.length === 0)
    .map((command) => pathOf(command).join(' '));

t.test('every command says whether it removes something', async (t) => {
  const ignore = (): void => {};
  const ofBalsad = commandsOf(balsadCommand(ignore, ignore)).map((name) => `balsad ${name}`);
  t.strictSame(
    [
      ...removesNothing,
      ...removesWhatItNames,
      ...namesLossesOnCluster,
      ...namesLossesAsAnother,
      ...Object.keys(namesLosses),
    ].sort(),
    [...commandsOf(program), ...ofBalsad].sort(),
  );
});

const ca = await createCa('test', new Date());
const request = { commonName: 'server', names: [controlServerName], usages: ['server'], days: 1 } as const;
const { cert, key } = await issue(ca, request, new Date());

/** Returns the server's address. */
async function startServer(t: Test, replies: Replies): Promise<string> {
  const server = new Server();
  t.teardown(() => server.forceShutdown());
  for (const [method, response] of replies)
    server.addService({ method }, { method: (_, done) => done(null, response) });
  // `register` leaves a method alone that has a handler.
  const refuse = (_, done): void => done({ code: grpcStatus.permissionDenied });
  for (const { path, responseSerialize, requestDeserialize } of Object.values(ControlService))
    server.register(path, refuse, responseSerialize, requestDeserialize, 'unary');
  const tls = ServerCredentials.createSsl(null, [{ cert_chain: Buffer.from(cert), private_key: Buffer.from(key) }]);
  const port = await promisify(server.bindAsync.bind(server))('127.0.0.1:0', tls);
  return `127.0.0.1:${port}`;
}

for (const [command, { words, replies, loss }] of Object.entries(namesLosses))
  t.test(`${command} names its loss`, async (t) => {
    const address = await startServer(t, replies);
    const kubeconfig = {
      'current-context': 'a',
      contexts: [{ name: 'a', context: { cluster: 'a', user: 'a' } }],
      clusters: [{ name: 'a', cluster: { server: `https://${address}`, 'certificate-authority': 'ca.crt' } }],
      users: [{ name: 'a', user: { token: 'made-up' } }],
    };
    const directory = t.testdir({ kubeconfig: JSON.stringify(kubeconfig), 'ca.crt': ca.cert });
    const args = [`--kubeconfig=${directory}/kubeconfig`, `--server=${address}`, ...`${command} ${words}`.split(' ')];

    t.intercept(process.stdin, 'isTTY', { value: false });
    const stdout = t.capture(process.stdout, 'write', () => true);
    const stderr = t.capture(process.stderr, 'write', () => true);
    // A command may fail after its warning, for want of a terminal or of a further reply.
    const failure = await program.parseAsync(args, { from: 'user' }).then(() => '', String);
    stdout.restore();
    stderr.restore();
    t.match(`${stderr.args().join('')}${failure}`, loss);
  });
