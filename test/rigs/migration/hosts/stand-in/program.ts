// `k3s server` and `k3s agent`, inside a host. Only the first server runs a control plane; the others pass port 6443 on to it.
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import { promisify } from 'node:util';
import { rolebindings } from '../../../../../daemon/apimachinery/types/resources.ts';
import { createHttpsClient } from '../../../../../daemon/client/https-client.ts';
import { readKubeconfig } from '../../../../../daemon/client/kubeconfig.ts';
import { eventually, eventuallySucceeds } from '../../../../../daemon/lib/testing/eventually.ts';
import { startServer } from '../../../../bench/common/processes.ts';
import { createOwnObjects, stageCharts, stageManifests } from '../../source/addons.ts';
import { startApi, startControllers } from '../../source/control-plane.ts';
import { leaderControllers, runControllers, type Server } from '../../source/controllers.ts';
import { type Role, writeCredentials, writeWithDirectory } from '../../source/credentials.ts';
import { listFlag, ownArgs, ownFlag } from '../../source/flags.ts';
import * as k3s from '../../source/layout.ts';
import { provisionClaims } from '../../source/local-path.ts';
import { routeToNodes, startAgent, timeoutMs } from './agent.ts';

const run = promisify(execFile);
// The programs that it has started end with it. Pods stay.
process.on('SIGTERM', () => process.exit());

const { NOTIFY_SOCKET } = process.env;
delete process.env['NOTIFY_SOCKET'];

const role = ownArgs[0] as Role;
const { credentials, addresses } = JSON.parse(readFileSync('/mnt/site.json', 'utf8'));
writeCredentials(credentials, role);
const admin = readKubeconfig(k3s.directKubeconfig);
const directory = '/var/log/k3s';
mkdirSync(directory, { recursive: true });
const server: Server = {
  name: ownFlag('node-name') ?? process.env['K3S_NODE_NAME'] ?? hostname(),
  address: addresses[hostname()],
  directory,
  client: createHttpsClient({ servers: [admin.server], tls: admin }),
  disabled: listFlag(ownArgs, 'disable'),
  applied: new Map(),
  helm: (args) => run('helm', [`--kubeconfig=${k3s.directKubeconfig}`, ...args]),
  async start(name, [program, ...args]) {
    const child = await startServer(program, args, directory, name);
    // k3s ends with any of its components, and systemd restarts it.
    setInterval(() => {
      if (!existsSync(`/proc/${child.pid}`)) throw new Error(child.tail());
    }, 5000);
    return child;
  },
};

function writeToken(): void {
  const caHash = createHash('sha256').update(admin.ca).digest('hex');
  const token = ownFlag('token') ?? process.env['K3S_TOKEN'] ?? caHash.slice(32);
  const file = `${k3s.dataDir}/server/token`;
  if (!existsSync(file)) symlinkSync(file, `${k3s.dataDir}/server/node-token`);
  writeWithDirectory(file, `K10${caHash}::server:${token.split(':').at(-1)}\n`);
}

if (role === 'server') {
  writeToken();
  stageManifests(server);
  await stageCharts(server);
  await import('../../source/supervisor.ts');
}
const isFirst = server.address === credentials.address;
if (isFirst) await startApi(server);
const hasDefaults = async () => (await server.client.list(rolebindings)).items.length > 0;
await eventually('kube-apiserver answers', hasDefaults, timeoutMs);
if (isFirst) {
  await eventuallySucceeds('kube-apiserver is ready', () => run('k3s', ['kubectl', 'get', '--raw=/readyz']), timeoutMs);
  await createOwnObjects(server);
  await startControllers(server);
  runControllers(server, leaderControllers);
}
if (!ownArgs.some((arg) => /^--disable-agent(=true)?$/.test(arg))) {
  await startAgent(server);
  runControllers(server, [provisionClaims, routeToNodes]);
}
if (NOTIFY_SOCKET) await run('systemd-notify', ['--ready'], { env: { NOTIFY_SOCKET } });
