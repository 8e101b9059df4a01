// BIND as the authority for made-up zones, and as validating resolvers in front of that.
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../../../daemon/lib/testing/eventually.ts';
import { unpackPackages } from '../../../../scripts/lib/debian.ts';

export const addresses = { authority: '127.0.1.1', resolver: '127.0.1.2', refusing: '127.0.1.3' };
export const tsigSecret = randomBytes(32).toString('base64');

/** The command line of one of BIND's programs. The packages are only unpacked, because installing them starts a service. */
export function bindCommand(path: string): [string, ...string[]] {
  const packages = ['bind9', 'bind9-utils', 'bind9-dnsutils'];
  const root = unpackPackages({ suite: 'trixie', packages, withDependencies: true });
  const [triplet, loader] = process.arch === 'arm64' ? ['aarch64', 'aarch64.so.1'] : ['x86_64', 'x86-64.so.2'];
  const libraries = join(root, `usr/lib/${triplet}-linux-gnu`);
  return [join(libraries, `ld-linux-${loader}`), '--library-path', libraries, join(root, path)];
}

const pool = (name: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${name} A 198.51.100.${index + 1}`);
const longName = `${'balancer-'.repeat(6)}1`;

/** Of both `plain.example` and `signed.example`. */
const records = [
  'both A 192.0.2.1',
  'both AAAA 2001:db8::1',
  'four A 192.0.2.4',
  // Both families: if only one fails, the error of c-ares depends on which response comes last.
  'forged A 192.0.2.66',
  'forged AAAA 2001:db8::66',
  `text TXT ${`"${'x'.repeat(250)}" `.repeat(8)}`,
  'text MX 10 both',
  'text SRV 0 0 80 over1232',
  // Fits 512 bytes only with compressed names.
  ...pool(longName, 12),
  ...pool('over512', 40),
  ...pool('over1232', 200),
  'alias CNAME both',
  'chain CNAME alias',
  `cdn CNAME ${longName}`,
  'dangling CNAME missing',
  'moved DNAME plain.example.',
  '*.wild A 192.0.2.5',
];

function writeZone(directory: string, name: string, lines: readonly string[]): string {
  const apex = ['$TTL 300', '@ SOA ns.example. admin.example. 1 300 300 3000 300', '@ NS ns.example.'];
  writeFileSync(join(directory, `${name}.zone`), [...apex, ...lines, ''].join('\n'));
  return `zone "${name}" { type primary; file "${name}.zone"; };`;
}

/** Signs the zone, and then changes the addresses of `forged`. Returns the trust anchor. */
function signZone(directory: string, name: string): string {
  const run = (program: string, ...args: string[]): string => {
    const [loader, ...rest] = bindCommand(`usr/bin/${program}`);
    return execFileSync(loader, [...rest, ...args], { cwd: directory, encoding: 'utf8' });
  };
  const key = run('dnssec-keygen', '-q', '-a', 'RSASHA256', '-f', 'KSK', name).trim();
  const signed = run('dnssec-signzone', '-q', '-S', '-z', '-o', name, '-f', '-', `${name}.zone`);
  writeFileSync(join(directory, `${name}.zone`), signed.replace('192.0.2.66', '192.0.2.67').replace('::66', '::67'));
  const [, fields, data] = /DNSKEY (\d+ \d+ \d+) (.*)/.exec(readFileSync(join(directory, `${key}.key`), 'utf8'))!;
  return `trust-anchors { ${name} static-key ${fields} "${data}"; };`;
}

async function startNamed(
  directory: string,
  address: string,
  options: string,
  statements: readonly string[],
): Promise<void> {
  execFileSync('ip', ['address', 'add', address, 'dev', 'lo']);
  const [file, log] = [join(directory, `${address}.conf`), join(directory, `${address}.log`)];
  const common = `directory "${directory}"; pid-file none; session-keyfile none; listen-on { ${address}; }; listen-on-v6 { none; };
    max-records-per-type 0; max-cache-size 16m;`;
  writeFileSync(file, [`options { ${common} ${options} };`, 'controls { };', ...statements].join('\n'));
  const [loader, ...args] = bindCommand('usr/sbin/named');
  const named = spawn(loader, [...args, '-g', '-n', '1', '-c', file], {
    stdio: ['ignore', 'ignore', openSync(log, 'w')],
  });
  process.once('exit', () => named.kill('SIGKILL'));
  await eventually(
    'BIND has started',
    () => named.exitCode !== null || / running$/m.test(readFileSync(log, 'utf8')),
    60_000,
  );
  if (named.exitCode !== null) throw new Error(`BIND has ended:\n${readFileSync(log, 'utf8')}`);
}

/** Serves `addresses` until this process ends. `rootRecords` are added to the root zone. */
export async function startBind(directory: string, rootRecords: readonly string[]): Promise<void> {
  const zones = [
    writeZone(directory, '.', [
      `ns.example A ${addresses.authority}`,
      'plain.example NS ns.example.',
      'signed.example NS ns.example.',
      ...rootRecords,
    ]),
    writeZone(directory, 'plain.example', records),
    writeZone(directory, 'signed.example', records),
  ];
  const anchor = signZone(directory, 'signed.example');
  const key = `key client { algorithm hmac-sha256; secret "${tsigSecret}"; };`;
  const forwarding = `forward only; forwarders { ${addresses.authority}; }; dnssec-validation yes;`;
  await Promise.all([
    startNamed(directory, addresses.authority, 'recursion no; dnssec-validation no;', zones),
    startNamed(directory, addresses.resolver, forwarding, [anchor, key]),
    startNamed(directory, addresses.refusing, 'recursion no; dnssec-validation no;', []),
  ]);
}
