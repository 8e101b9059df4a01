// Each node is a directory, whose files are laid over its host.
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type Role, writeWithDirectory } from '../source/credentials.ts';

export interface NodeFiles {
  readonly name: string;
  readonly role: Role;
  readonly unit: string;
  readonly directory: string;
}

/** HAProxy's, or kube-vip's. The hosts have the addresses that follow it. */
export const apiAddress = '10.77.0.2';
const url = `https://${apiAddress}:6443`;
/** Too weak for Balsa, as many are. */
const token = 'my-secret';
const serverFlags = ['--tls-san', apiAddress, '--write-kubeconfig-mode=640'];

const fiveNodes = {
  'server-1': { args: ['server', '--cluster-init', ...serverFlags], env: { K3S_TOKEN: token } },
  'server-2': { args: ['server', '--server', url, ...serverFlags], env: { K3S_TOKEN: token } },
  'server-3': { args: ['server', ...serverFlags], config: `server: ${url}\ntoken: ${token}\n` },
  'agent-1': { args: ['agent', '--kubelet-arg', 'max-pods=77'], env: { K3S_URL: url, K3S_TOKEN: token } },
  'agent-2': {
    args: ['agent', '--node-label', 'site=edge'],
    env: { K3S_URL: url, K3S_TOKEN: token, K3S_NODE_NAME: 'edge' },
  },
};

/** Writes three servers and two agents, in the form in which k3s's installer leaves them. */
export function writeFiveNodes(parent: string): void {
  for (const [name, { args, env = {}, config }] of Object.entries(fiveNodes)) {
    const write = (path: string, lines: string[]) =>
      writeWithDirectory(join(parent, name, path), `${lines.join('\n')}\n`);
    const [role, ...flags] = args;
    const unit = `/etc/systemd/system/${role === 'server' ? 'k3s' : 'k3s-agent'}.service`;
    write(unit, [
      ...['[Install]', 'WantedBy=multi-user.target', '[Service]', 'Type=notify'],
      ...['/etc/default/%N', '/etc/sysconfig/%N', `${unit}.env`].map((path) => `EnvironmentFile=-${path}`),
      ...['KillMode=process', 'Delegate=yes', 'TimeoutStartSec=0', 'Restart=always', 'RestartSec=5s'],
      ...['ExecStart=/usr/local/bin/k3s \\', `    ${role} \\`, ...flags.map((flag) => `\t'${flag}' \\`), ''],
    ]);
    write(
      `${unit}.env`,
      Object.entries(env).map(([key, value]) => `${key}='${value}'`),
    );
    if (config) write('/etc/rancher/k3s/config.yaml', [config]);
  }
}

function readNode(directory: string): NodeFiles {
  for (const file of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
    if (!file.endsWith('.service')) continue;
    const role = /^ExecStart=\S*k3s[\s\\'"]+(server|agent)/m.exec(readFileSync(join(directory, file), 'utf8'))?.[1];
    if (role) return { name: basename(directory), role, unit: basename(file), directory };
  }
  throw new Error(`${directory} has no unit that starts k3s server or k3s agent`);
}

/** Returns the servers and then the agents, each in the order of their names. */
export function readNodes(parent: string): NodeFiles[] {
  const names = readdirSync(parent, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => name);
  const nodes = names
    .sort()
    .map((name) => readNode(join(parent, name)))
    .sort((a, b) => b.role.localeCompare(a.role));
  if (nodes[0]?.role !== 'server') throw new Error(`${parent} has no directory of a server`);
  return nodes;
}
