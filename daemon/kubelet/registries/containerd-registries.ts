// registries.yaml as containerd takes it: a hosts.toml for each registry, and before 2.7 the logins in its configuration.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { replaceFile } from '../../lib/replace-file.ts';
import { type Endpoint, hostsOf, parseEndpoint, wildcard } from './endpoint.ts';
import type { Mirror, Registries, RegistryTls } from './registries-file.ts';

export interface RegistrySettings {
  readonly registries: Registries;
  /** A registry that has mirrors is not asked itself. */
  readonly withoutDefaultEndpoint: boolean;
}

/** A JSON string is a TOML basic string, but for DEL. */
const text = (value: string): string => JSON.stringify(value).replaceAll('\x7f', '\\u007f');
const folderOf = (registry: string): string => (registry === wildcard ? '_default' : registry);

function tlsLines(tls: RegistryTls | undefined): string[] {
  return [
    tls?.ca && `ca = ${text(tls.ca)}`,
    tls?.cert && `client = [[${text(tls.cert)}, ${text(tls.key)}]]`,
    tls?.skipVerify && 'skip_verify = true',
  ].filter((line) => typeof line === 'string' && line !== '') as string[];
}

/** The endpoints in the order of their use. Where only some names are rewritten, each prefix is tried, and then none. */
function endpointsOf(registry: string, { endpoints, rewrites }: Mirror): Endpoint[] {
  const prefixes = [
    ...rewrites.filter(({ isForAll }) => !isForAll).map(({ prefix }) => prefix),
    rewrites.find(({ isForAll }) => isForAll)?.prefix ?? '',
  ];
  const all = endpoints.flatMap((endpoint, index) =>
    // As in k3s, the registry's own address is not rewritten if it comes last.
    index === endpoints.length - 1 && endpoint.url === parseEndpoint(registry)?.url
      ? [endpoint]
      : prefixes.map((prefix) => ({ ...endpoint, url: prefix === '' ? endpoint.url : `${endpoint.url}/${prefix}` })),
  );
  return [...new Map(all.map((endpoint) => [endpoint.url, endpoint])).values()];
}

function renderHosts(
  registry: string,
  { registries: { mirrors, tls, logins }, withoutDefaultEndpoint }: RegistrySettings,
): string {
  const tlsOf = (name: string): string[] => tlsLines(tls.get(tls.has(name) ? name : wildcard));
  const linesOf = (endpoint: Endpoint): string[] => [
    'capabilities = ["pull", "resolve"]',
    'override_path = true',
    ...tlsOf(endpoint.registry),
  ];
  // As in k3s, a registry with a login or TLS settings does not get the wildcard's mirrors.
  const hasOwnConfig = logins.has(registry) || tls.get(registry) !== undefined;
  const mirror = mirrors.get(registry) ?? (hasOwnConfig ? undefined : mirrors.get(wildcard));
  const endpoints = mirror === undefined ? [] : endpointsOf(registry, mirror);
  // containerd always ends with `server`, which is the registry itself unless it is set.
  const endsWithItself = endpoints.at(-1)?.url === parseEndpoint(registry)?.url;
  const last = withoutDefaultEndpoint || endsWithItself ? endpoints.pop() : undefined;
  return [
    '# Written by balsad from --private-registry at every start.',
    ...(last === undefined ? tlsOf(registry) : [`server = ${text(last.url)}`, ...linesOf(last)]),
    // containerd 1.x needs this table, even if it is empty.
    '[host]',
    ...endpoints.flatMap((endpoint) => [`[host.${text(endpoint.url)}]`, ...linesOf(endpoint)]),
    '',
  ].join('\n');
}

/** Returns each registry's hosts.toml, by its folder. */
export function hostsFilesOf(settings: RegistrySettings): Map<string, string> {
  const { mirrors, tls } = settings.registries;
  const names = new Set([...mirrors.keys(), ...tls.keys()]);
  return new Map([...names].map((registry) => [folderOf(registry), renderHosts(registry, settings)]));
}

/** `directory` is balsad's alone. */
export function writeHostsFiles(directory: string, settings: RegistrySettings): void {
  const files = hostsFilesOf(settings);
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  for (const [folder, content] of files) {
    mkdirSync(join(directory, folder), { recursive: true });
    replaceFile(join(directory, folder, 'hosts.toml'), content, 0o600);
  }
  for (const folder of readdirSync(directory))
    if (!files.has(folder)) rmSync(join(directory, folder), { recursive: true });
}

/** Returns the folders in `directories` that containerd takes instead of those from the file. */
export function overridingFolders(directories: readonly string[], { mirrors, tls }: Registries): string[] {
  const names = [...mirrors.keys(), ...[...tls].filter(([, one]) => one !== undefined).map(([name]) => name)];
  return foldersIn(directories, names);
}

function foldersIn(directories: readonly string[], registries: readonly string[]): string[] {
  const folders = registries.flatMap((name) => [folderOf(name), name.replace(/:(\d+)$/, '_$1_'), '_default']);
  return directories
    .flatMap((directory) => [...new Set(folders)].map((one) => join(directory, one)))
    .filter(existsSync);
}

/** The hosts of a registry's mirrors, in containerd's order: from the user's hosts.toml in `directories`, or from the file. */
export function mirrorHostsOf(registry: string, registries: Registries, directories: readonly string[]): string[] {
  const own = foldersIn(directories, [registry])
    .map((folder) => join(folder, 'hosts.toml'))
    .find(existsSync);
  const hosts = own ? readFileSync(own, 'utf8') : renderHosts(registry, { registries, withoutDefaultEndpoint: false });
  return [/^\s*\[host\.["'](?:https?:\/\/)?([^/"']+)/gm, /^\s*server\s*=\s*["'](?:https?:\/\/)?([^/"']+)/gm].flatMap(
    (key) => [...hosts.matchAll(key)].map(([, host = '']) => host),
  );
}

/** containerd gives each of these to the host of its name only, and only to pulls that bring no login. */
export const renderLogins = ({ logins }: Registries): string =>
  [...logins]
    .flatMap(([registry, login]) =>
      hostsOf(registry).flatMap((host) => [
        `\n[plugins."io.containerd.grpc.v1.cri".registry.configs.${text(host)}.auth]\n`,
        ...Object.entries(login).map(([key, value]) => `  ${key.toLowerCase()} = ${text(value)}\n`),
      ]),
    )
    .join('');
