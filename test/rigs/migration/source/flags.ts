// k3s's command line. The product's reader is not used, since it is under test.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { parse } from 'yaml';

/** Splits each `--name=value` in two. */
export const splitFlags = (args: readonly string[]): string[] =>
  args.flatMap((arg) => /^(--[^=]+)=(.*)$/s.exec(arg)?.slice(1) ?? arg);

const valuesOf = (args: readonly string[], name: string): string[] =>
  splitFlags(args).filter((_, index, all) => all[index - 1] === `--${name}`);

export const listFlag = (args: readonly string[], name: string): string[] =>
  valuesOf(args, name).flatMap((value) => value.split(','));

/** Returns the keys of config.yaml and of its drop-ins as flags. */
function configFlags(path: string): string[] {
  const dropIns = existsSync(`${path}.d`) ? readdirSync(`${path}.d`).filter((name) => /\.ya?ml$/.test(name)) : [];
  const values = new Map<string, unknown[]>();
  for (const file of [path, ...dropIns.sort().map((name) => `${path}.d/${name}`)].filter(existsSync))
    for (const [key, value] of Object.entries(
      parse(readFileSync(file, 'utf8'), { version: '1.1', uniqueKeys: false }) ?? {},
    )) {
      const name = key.replace(/\+$/, '');
      values.set(name, (name === key ? [] : (values.get(name) ?? [])).concat(value ?? ''));
    }
  return [...values].flatMap(([name, list]) => list.map((value) => `--${name}=${value}`));
}

function readOwnArgs([role, ...args]: readonly string[]): string[] {
  if (role !== 'server' && role !== 'agent') return [];
  const config = valuesOf(args, 'config').at(-1) ?? process.env['K3S_CONFIG_FILE'] ?? '/etc/rancher/k3s/config.yaml';
  return [role, ...configFlags(config), ...args];
}

/** Empty, unless this process was started as `k3s server` or `k3s agent`. */
export const ownArgs = readOwnArgs(process.argv.slice(2));

export const ownFlag = (name: string): string | undefined => valuesOf(ownArgs, name).at(-1) || undefined;
