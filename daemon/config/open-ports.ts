// The TCP ports that a host's firewall must pass. `balsactl doctor` and the guide's recipes follow this table.
import type { Config } from './config.ts';
import { optionRows } from './options.ts';
import { isDisabled } from './parts.ts';

const rows = [
  { option: 'ingressHttpPort', role: 'agent', part: 'ingress' },
  { option: 'ingressHttpsPort', role: 'agent', part: 'ingress' },
  { option: 'storePeerPort', role: 'server' },
  { option: 'controlPort', role: 'server' },
  { option: 'apiPort', role: 'server' },
  { option: 'kubeletPort', role: 'agent' },
  { option: 'proxyHealthPort', role: 'agent', part: 'proxy' },
] as const;

type PortOptions = Pick<Config, (typeof rows)[number]['option'] | 'disable'>;

function defaultPortOf(option: string): number {
  const row = optionRows.find(({ name }) => name === option);
  return row !== undefined && 'fallback' in row ? Number(row.fallback) : 0;
}

/** Without `config`, the ports are the defaults. */
export function tcpPortsToOpen(roles: readonly string[], config?: PortOptions): number[] {
  return rows
    .filter((row) => roles.includes(row.role) && !(config && 'part' in row && isDisabled(config, row.part)))
    .map(({ option }) => config?.[option] ?? defaultPortOf(option))
    .filter((port) => port !== 0);
}
