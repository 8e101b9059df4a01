// Writes docs/reference/configuration.md from the options table: node --import=tsx scripts/generate-configuration-docs.ts

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type Config,
  kebab,
  type OptionKind,
  type OptionRow,
  optionGroups,
  optionRows,
} from '../daemon/config/options.ts';

export const pagePath = join(import.meta.dirname, '../docs/reference/configuration.md');

/** The types whose name does not tell their format. */
const formats: Readonly<Partial<Record<OptionKind, string>>> = {
  string: 'text; in the file, quote a value that YAML would read as a number or a boolean',
  path: 'a path; a relative one starts at the working directory of `balsad`',
  list: 'comma-separated values; in the file, also a YAML list',
  map: 'comma-separated `key=value` pairs, or `signal<quantity` for thresholds; in the file, also a YAML map',
  duration: 'a Go duration, such as `1m30s`',
  boolean: '`true`, `yes`, `on`, `false`, `no` or `off`; the flag needs a value too',
  'port-range': '`first-last`, both included',
};

const code = (text: string): string => `\`${text}\``;

function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(header), `|${'---|'.repeat(header.length)}`, ...rows.map(line)].join('\n');
}

/** Sets the flags, absolute paths and patterns of a help text as code. A forge would drop a bare `<name>` as HTML. */
const markdown = (help: string): string =>
  help.replace(
    /`[^`]*`|(?<=^|\s)(\S+\*|https:\S+<[^>]+>|--[a-z0-9-]+|\/[a-z](?:[\w/.-]*\w)?)/g,
    (text, bare?: string) => (bare === undefined ? text : code(text)),
  );

/** Turns Go's `24h0m0s` into `24h`. */
const shortDuration = (text: string): string => text.replace(/(?<=[hm])0s$/, '').replace(/(?<=h)0m$/, '');

const rows: readonly OptionRow[] = optionRows;
/** These are too many for a cell, so they have a section. */
const admissionPlugins = rows.find(({ name }) => name === 'disableAdmissionPlugins')?.choices ?? [];

function valuesOf({ name, choices, help }: OptionRow): string {
  if (name.endsWith('AdmissionPlugins')) return '. See [the names](#admission-plugins)';
  if (choices === undefined || choices.every((choice) => help.includes(choice))) return '';
  return `. Values: ${choices.map(code).join(', ')}`;
}

const nameAndType = ({ name, kind, scope }: OptionRow): string[] => [
  code(`--${kebab(name)}`),
  scope === 'cluster' ? `${kind}, cluster` : kind,
];

/** Uses only the table, never a loaded configuration, so that the page is the same on every host. */
function helpAndDefault(row: OptionRow): { help: string; fallback: string } {
  const [, help = row.help, detected = ''] = /^(.*) \(default: (.*)\)$/.exec(row.help) ?? [];
  const fixed = [row.fallback ?? []].flat().join(',');
  const fallback = fixed === '' ? markdown(detected) : code(row.kind === 'duration' ? shortDuration(fixed) : fixed);
  return { help, fallback };
}

function optionCells(row: OptionRow): string[] {
  const { help, fallback } = helpAndDefault(row);
  return [...nameAndType(row), markdown(help) + valuesOf(row) + (fallback === '' ? '' : `. Default: ${fallback}`)];
}

const defaultCells = (row: OptionRow): string[] => [...nameAndType(row), helpAndDefault(row).fallback];

/** The options that mean what the flag of the same name means in Kubernetes. The page gives only their defaults. */
const asInKubernetes: ReadonlySet<string> = new Set<keyof Config>([
  'podManifestPath',
  'allowedUnsafeSysctls',
  'systemReserved',
  'evictionSoft',
  'evictionSoftGracePeriod',
  'evictionMaxPodGracePeriod',
  'evictionMinimumReclaim',
  'evictionPressureTransitionPeriod',
  'imageCredentialProviderConfig',
  'imageCredentialProviderBinDir',
  'imageGcHighThreshold',
  'imageGcLowThreshold',
  'minimumImageTtlDuration',
  'containerLogMaxSize',
  'containerLogMaxFiles',
  'maxRequestsInflight',
  'maxMutatingRequestsInflight',
  'requestTimeout',
  'shutdownDelayDuration',
  'defaultNotReadyTolerationSeconds',
  'defaultUnreachableTolerationSeconds',
  'admissionControlConfigFile',
  'auditLogMaxbackup',
  'auditLogMaxage',
  'anonymousAuth',
  'tokenAuthFile',
  'oidcIssuerUrl',
  'oidcClientId',
  'oidcCaFile',
  'oidcUsernameClaim',
  'oidcUsernamePrefix',
  'oidcGroupsClaim',
  'oidcGroupsPrefix',
  'oidcRequiredClaim',
  'oidcSigningAlgs',
  'authenticationTokenWebhookConfigFile',
  'authorizationWebhookConfigFile',
  'nodeMonitorGracePeriod',
  'nodeMonitorPeriod',
  'nodeStartupGracePeriod',
  'nodeEvictionRate',
  'secondaryNodeEvictionRate',
  'unhealthyZoneThreshold',
  'largeClusterSizeThreshold',
]);

function optionSection([title, group]: [string, readonly OptionRow[]]): string {
  const own = group.filter(({ name }) => !asInKubernetes.has(name));
  const upstream = group.filter(({ name }) => asInKubernetes.has(name));
  const parts = [`### ${title}`, table(['flag', 'type', 'meaning'], own.map(optionCells))];
  if (upstream.length > 0) parts.push(table(['flag, as in Kubernetes', 'type', 'default'], upstream.map(defaultCells)));
  return parts.join('\n\n');
}

export const configurationPage = (): string => `<!-- Generated from the options table; do not edit. -->
# Configuration

Every option of \`balsad\` can be given as a flag, an environment variable or a key in a YAML file. The names always follow this pattern:

    balsad --max-pods 200
    BALSA_MAX_PODS=200 balsad
    balsad --config /etc/balsa/balsad.yaml     # the file contains "maxPods: 200"

The systemd service reads variables from \`/etc/default/balsad\`, and \`balsactl install\` writes its flags there. Options are read at
start: restart \`balsad\` after a change. An unknown flag or key, or an invalid value, stops the start. An unknown variable is ignored.
In \`/etc/default/balsad\`, put comments on lines of their own: systemd makes a trailing one part of the value, and \`balsad\` warns of it.

## Values that cannot work

A port that is in use, or a \`--bind-address\` that the host lacks, stops the start. A missing file, a number out of range, or an option that has no effect gets a warning in the log and in \`balsactl status\`. \`balsactl config set\` refuses a value that cannot work.

## Repeated flags

List and map flags add up: \`--tls-san a --tls-san b\` is \`--tls-san a,b\`. For \`--role\`, a repeated key of a map, and any other flag, the last value wins, with a warning.

## Precedence

For each option, the first of these that sets it wins. Lists from different sources are not merged.

1. The flag.
2. The environment variable.
3. The configuration file. A key without a value sets nothing.
4. [k3s's configuration](k3s.md#configyaml), with \`--k3s-config\`.
5. The options that a [restore](../guide/backup.md) left in \`restored-options.json\` in the data directory.
6. The default.

A node that has joined a cluster keeps the \`--role\` that it joined with.

## Commands

| command | what it does |
|---|---|
| \`balsad\` | runs a node in the foreground. SIGINT or SIGTERM stops it; pods keep running |
| \`balsad join <server>\` | short for \`balsad --join <server>\`: see [clusters](../guide/clusters.md) |
| \`balsad leave\` | drains this node, removes it from its cluster for good and stops the \`balsad\` that runs here. Without \`--force\`, it first waits until the node [may go](../guide/clusters.md#when-a-node-may-go). \`--delete-emptydir-data\`, \`--leave-volumes\` and \`--yes\` give up [what only this node has](../guide/clusters.md#remove-a-node) |
| \`balsad rejoin <server>\` | [replaces this node's certificates and store](../guide/clusters.md#rejoin-a-node), keeps all else, and exits |
| \`balsad crio-config\` | prints [CRI-O's drop-in](../guide/runtimes.md#use-cri-o) for a node with these options |
| \`balsad server\` | runs a server with [k3s's flags and files](k3s.md#commands) |
| \`balsad agent\` | the same for an agent |

These flags have no key in the file, and only \`--config\` has a variable:

| flag | what it does |
|---|---|
| \`--config\` | reads options from this YAML file; also \`BALSA_CONFIG\`. No file is read by default |
| \`--stop-all\` | [stops this node](../guide/installation.md#stop-a-node-and-its-pods) with its pods, keeps all data, and exits |
| \`--clean\` | stops this node's pods, [removes everything](../guide/installation.md#clean-a-node) that \`balsad\` created and the data directory, **including volumes**, and exits |
| \`--keep-volumes\` | with \`--clean\`: keeps local-path volumes, snapshots and your own files |
| \`--yes\` | with \`--clean\`: does not ask before deleting what cannot be had back. Without it and without a terminal, \`--clean\` exits with 3 if it would have to ask |
| \`--move-to-etcd\` | takes a file name: saves a stopped server's store as a snapshot for etcd, moves the store aside and exits. See [external etcd](../guide/external-etcd.md#move-a-cluster-to-etcd) |
| \`--cluster-reset\` | after the loss of quorum: saves a snapshot, makes this server the only member and exits. See [backup](../guide/backup.md) |
| \`--version\`, \`-V\` | prints the [version and commit](../guide/upgrade.md#versions) |
| \`--help\`, \`-h\` | prints the common flags |
| \`--help-all\` | prints all flags |

| exit code | meaning |
|---|---|
| 0 | stopped in order, or the command finished |
| 1 | an error, including an invalid option value |
| 2 | an unknown flag or a malformed command line |
| 78 | the node has left its cluster, was removed, or is a server's clone or outdated disk image; systemd does not restart it |

## Options

Options of the scope \`cluster\`, which stands beside their type, are [stored once for all nodes](../guide/settings.md): change them with \`balsactl config set\`.
A flag that works as in Kubernetes is listed with its default only; \`balsad --help-all\` describes it.

${Object.entries(optionGroups).map(optionSection).join('\n\n')}

## Admission plugins

These can be turned on or off: ${admissionPlugins.map(code).join(', ')}.

## Types

${table(['type', 'format'], Object.entries(formats))}
`;

if (process.argv[1] === import.meta.filename) writeFileSync(pagePath, configurationPage());
