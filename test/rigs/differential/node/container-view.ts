// Reads the output of inspect.sh, and takes out of it what depends on the machine.
import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { unitsOf } from '../../../../daemon/apimachinery/quantity.ts';
import { parseLogLine } from '../../../../daemon/kubelet/server/cri-log.ts';
import type { Lab } from './lab.ts';

/** The lines that a container has printed. */
export function logLines(path: string): string[] {
  if (!existsSync(path)) return [];
  const parts = readFileSync(path, 'utf8')
    .split('\n')
    .slice(0, -1)
    .flatMap((line) => parseLogLine(Buffer.from(line)) ?? [])
    .filter(({ stream }) => stream === 'stdout');
  // A terminal ends its lines with CR LF.
  return parts
    .map(({ text, partial }) => `${text}${partial ? '' : '\n'}`)
    .join('')
    .split(/\r?\n/)
    .slice(0, -1);
}

const lines = (text: string): string[] => text.trim().split('\n');
const words = (text: string): string => text.trim().replace(/\s+/g, ' ');

const ownCapabilities = /^CapBnd:\s*(\w+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];

function processStatus(text: string): object {
  const fields = text.matchAll(/^(Uid|Gid|Groups|Cap\w+|NoNewPrivs|Seccomp):(.*)/gm);
  const value = (text: string) => (text === ownCapabilities ? 'all' : text.replace(/^0+(?=\w{8})/, ''));
  return Object.fromEntries([...fields].map(([, name, text]) => [name, value(words(text!))]));
}

/** The runtime's own mounts below /proc, /sys and /dev depend on the kernel. */
const isCompared = (path: string): boolean =>
  !/^\/(proc|sys|dev)\//.test(path) || ['/proc/sys', '/dev/shm', '/dev/termination-log'].includes(path);

function mounts(text: string): object {
  const entries = lines(text).map((line) => {
    const [own = '', ofFileSystem = ''] = line.split(' - ');
    const [, , , , path = '', options = '', ...tags] = own.split(' ');
    // A size of a GiB or more comes from the node's memory.
    const size = /size=\d{1,6}k/.exec(ofFileSystem) ?? [];
    const memory = ofFileSystem.startsWith('tmpfs') ? ['tmpfs', ...size] : [];
    return [path, [options.slice(0, 2), ...tags.map((tag) => tag.split(':')[0]), ...memory].join(' ')] as const;
  });
  return Object.fromEntries(entries.filter(([path]) => isCompared(path)));
}

/** Variables named `NODE_<resource>` hold the node's allocatable amount. */
export function environment(variables: readonly (readonly [string, string])[], { node }: Lab): object {
  const masked = (name: string, value: string): string => {
    const allocatable = node.status?.allocatable?.[/^NODE_(cpu|memory|ephemeral-storage)$/.exec(name)?.[1] ?? ''];
    return allocatable !== undefined && String(unitsOf(allocatable)) === value ? '<allocatable>' : value;
  };
  return Object.fromEntries(variables.map(([name, value]) => [name, masked(name, value)]));
}

function fileContent(text: string): string {
  return text
    .replace(/-----BEGIN CERTIFICATE-----.*/s, '<certificate>')
    .replace(/eyJ[\w-]+\.([\w-]+)\.[\w-]+/, (_, body) => {
      const { aud, sub, exp, iat, 'kubernetes.io': bound } = JSON.parse(Buffer.from(body, 'base64url').toString());
      return `<token of ${sub} in ${bound.pod?.name} for ${aud}, ${exp - iat} s>`;
    });
}

/**
 * What a container saw at its start; undefined if it did not run `inspect`. `owners` names the first container of the pod that
 * was seen in each namespace, and gets this one's.
 */
export function containerView(name: string, log: string, lab: Lab, owners: Map<string, string>): object | undefined {
  const facts = new Map(
    logLines(log).map((line) => {
      const [fact = '', value = ''] = line.split(' ');
      return [fact, Buffer.from(value, 'base64').toString()];
    }),
  );
  if (!facts.has('sysctls')) return undefined;
  const fact = (name: string): string => facts.get(name) ?? '';
  const list = (name: string): string[] => fact(name).split('\0').slice(0, -1);
  const ownHostname = (text: string): string => (text === hostname() ? '<node>' : text);
  const namespaces = lines(fact('namespaces')).map((link) => {
    if (!owners.has(link)) owners.set(link, lab.namespaces.includes(link) ? '<node>' : name);
    return [link.split(':')[0], owners.get(link)];
  });
  const variables = list('environ').map((entry) => {
    const [, name = '', value = ''] = /^([^=]*)=(.*)/s.exec(entry) ?? [];
    return [name, name === 'HOSTNAME' ? ownHostname(value) : value] as const;
  });
  const idMap = (name: string): string => words(fact(name)).replace(/^0 [1-9]\d+ /, '0 <host id> ');
  const files = [...facts].filter(([path]) => path.startsWith('/'));
  return {
    command: list('cmdline'),
    directory: fact('directory').trim(),
    hostname: ownHostname(fact('hostname').trim()),
    stdio: lines(fact('stdio').replace(/:\[\d+\]/g, '')),
    ...processStatus(fact('status')),
    idMaps: [idMap('uid_map'), idMap('gid_map')],
    namespaces: Object.fromEntries(namespaces),
    // On the node's network they are the machine's.
    sysctls: lab.namespaces.some((link) => link.startsWith('net') && fact('namespaces').includes(link))
      ? []
      : lines(fact('sysctls')).map(words),
    environment: environment(variables, lab),
    mounts: mounts(fact('mountinfo')),
    files: Object.fromEntries(files.map(([path, text]) => [path, fileContent(text)])),
  };
}
