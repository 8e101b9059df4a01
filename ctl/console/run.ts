import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { commonNameOf } from '../../daemon/transport/tls/subject.ts';
import { BackupsService } from '../../proto/generated/balsa/control/v1/backups.ts';
import { NodesService } from '../../proto/generated/balsa/control/v1/nodes.ts';
import { VolumesService } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { type ConnectionFlags, clientBeside, connect, kubeconfigOf } from '../client/connection.ts';
import { credentialsOf, type UserCredentials } from '../client/credentials/user-credentials.ts';
import { unlessForbidden } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { whoAmI } from '../client/who-am-i.ts';
import { Access, tokenMinutes } from './access.ts';
import { browserProgram, openBrowser } from './browser.ts';
import { callsOf } from './calls.ts';
import { ClusterView } from './cluster-view.ts';
import { startHttpServer } from './http-server.ts';
import { streamList, streamUsage } from './list-streams.ts';
import { streamLogs } from './logs.ts';
import { streamEvents, streamObject } from './object-streams.ts';
import { readAssets } from './page.ts';
import { streamTerminal } from './terminal.ts';
import { streamVolumes } from './volume-stream.ts';

export interface ConsoleOptions {
  readonly port: number;
  readonly namespace: string | undefined;
  readonly open: boolean;
}

/** Only a token needs the API's answer, so an administrator's console also starts without a quorum. */
async function nameOf(user: UserCredentials, client: ControlClient): Promise<string> {
  if (user.impersonated !== undefined) return user.impersonated;
  const certificate = user.certificate();
  if (certificate === undefined) return whoAmI(client);
  return commonNameOf(new X509Certificate(certificate.cert).toLegacyObject().subject) ?? '';
}

/** A background job that reads its terminal is stopped. */
function canReadTerminal(): boolean {
  if (!process.stdin.isTTY) return false;
  if (process.platform !== 'linux') return true;
  const stat = readFileSync('/proc/self/stat', 'utf8');
  const [, , group, , , foregroundGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return group === foregroundGroup;
}

/** Prints a link, and another whenever the user asks, until the process is told to end. */
async function offerLinks(newLink: () => string, open: boolean): Promise<void> {
  const print = (link: string): void => void process.stdout.write(`${link}\n`);
  const printNew = (): void => print(newLink());
  const input = canReadTerminal() ? createInterface({ input: process.stdin }).on('line', printNew) : undefined;
  process.on('SIGUSR2', printNew);
  const ended = new Promise((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, resolve);
  });
  const again = input === undefined ? `run kill -USR2 ${process.pid}` : 'press Enter';
  process.stderr.write(
    `This link works once, within ${tokenMinutes} minutes. For a new one, ${again}. Ctrl-C ends the console.\n`,
  );
  const link = newLink();
  print(link);
  const program = open ? browserProgram(process.env, process.platform) : undefined;
  const warn = (why: string): void =>
    void process.stderr.write(`balsactl: cannot open a browser (${why}): open the link yourself\n`);
  const removeFile = program === undefined ? undefined : openBrowser(program, link, warn);
  if (process.env['SSH_CONNECTION']) {
    const { host, port } = new URL(link);
    process.stderr.write(`To reach it from your own computer: ssh -L ${port}:${host} <this host>\n`);
  }
  await ended;
  removeFile?.();
  input?.close();
}

/** Serves the console as the user of the kubeconfig, until the process is told to end. */
export async function runConsole(flags: ConnectionFlags, { port, namespace, open }: ConsoleOptions): Promise<void> {
  const { context } = kubeconfigOf(flags);
  using client = connect(flags);
  const clients = {
    control: client,
    nodes: clientBeside(client, NodesService),
    backups: clientBeside(client, BackupsService),
    volumes: clientBeside(client, VolumesService),
  };
  const stopped = new AbortController();
  try {
    // A wrong address or credential is reported here, as by any other command.
    await unlessForbidden(client.status({ withoutWorkloads: true }));
    const scope = { only: namespace, fallback: context.namespace ?? 'default' };
    const user = await nameOf(credentialsOf(kubeconfigOf(flags)), client);
    const identity = { user, server: new URL(context.server).host };
    const cluster = new ClusterView({ client, flags, scope, identity, stopped: stopped.signal });
    const access = new Access();
    const server = await startHttpServer({
      port,
      access,
      assets: readAssets(),
      calls: callsOf(clients),
      streams: {
        cluster: (socket, _, closed) => cluster.stream(socket, closed),
        object: streamObject(client),
        events: streamEvents(client),
        list: streamList(client, scope),
        usage: streamUsage(client, scope),
        volumes: streamVolumes(client),
        logs: streamLogs(client),
        terminal: streamTerminal(client),
      },
    });
    await offerLinks(() => `http://127.0.0.1:${server.port}/#token=${access.newToken()}`, open).finally(server.stop);
  } finally {
    stopped.abort();
  }
}
