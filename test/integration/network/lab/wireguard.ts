import { spawnSync } from 'node:child_process';

export const kernelHasWireguard = (): boolean =>
  spawnSync('unshare', ['--net', 'ip', 'link', 'add', 'probe0', 'type', 'wireguard']).status === 0;

/** Runs a command with a /run/wireguard of its own: wireguard-go names its socket there after the link, which all nodes share. */
export const withOwnWireguardSockets = (command: readonly string[]): string[] => [
  ...['unshare', '--mount', 'sh', '-c'],
  'mkdir -p /run/wireguard && mount -t tmpfs none /run/wireguard && exec "$@"',
  ...['sh', ...command],
];

/** Runs a command in the network and mount namespaces of a process, and with its root directory. */
export const beside = (pid: number, ...command: string[]): [string, string[]] => [
  'nsenter',
  [`--target=${pid}`, '--net', '--mount', '--root', '--', ...command],
];
