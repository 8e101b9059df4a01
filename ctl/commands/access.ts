import { closeSync, fchownSync, lstatSync, openSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { writeKubeconfig } from '../../daemon/client/kubeconfig.ts';
import { type ConnectionFlags, kubeconfigOf, withServer } from '../client/connection.ts';
import { flagSeconds } from '../command-line/durations.ts';
import { exitCodes } from '../command-line/exit-codes.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { type Grant, type Grantee, grantAccess, revokeAccess } from '../kubeconfig/grants.ts';
import { sharedCluster } from '../kubeconfig/shared-cluster.ts';
import { type OutputFlags, outputOption, tell } from '../output/output.ts';
import { type NamespaceFlags, NamespaceOption } from './namespace-flag.ts';

interface GrantFlags extends NamespaceFlags, OutputFlags {
  readonly role: string;
  readonly ttl: string;
  readonly to?: string;
  readonly address?: string;
}

/** Kubernetes issues no shorter token. */
const minSeconds = 600;

function parseGrantee(name: string, { namespace = 'default' }: NamespaceFlags): Grantee {
  for (const text of [name, namespace])
    if (!/^[a-z\d]([a-z\d.-]*[a-z\d])?$/.test(text))
      throw new UsageError(`${JSON.stringify(text)}: expected a name of lower-case letters, digits, "-" and "."`);
  // In a new namespace, that account may not exist yet.
  if (name === 'default') throw new UsageError('pods run as the service account "default": choose another name');
  return { name, namespace };
}

/** A plain name never means a Role, because a tenant could create a Role named `view`. */
function parseRole(text: string): Grant['role'] {
  const [, kind, name] = /^(?:(role|clusterrole)\/)?([^/]+)$/i.exec(text) ?? [];
  if (name === undefined) throw new UsageError(`--role ${text}: expected a ClusterRole such as edit, or role/<name>`);
  return { kind: kind?.toLowerCase() === 'role' ? 'Role' : 'ClusterRole', name };
}

/** Under sudo, the file belongs to the user who called sudo. */
function createPrivateFile(path: string, text: string): void {
  const file = openSync(path, 'wx', 0o600);
  try {
    const uid = Number(process.env['SUDO_UID']);
    if (process.geteuid?.() === 0 && uid > 0) fchownSync(file, uid, Number(process.env['SUDO_GID'] ?? uid));
    writeFileSync(file, text);
  } finally {
    closeSync(file);
  }
}

async function grant(program: Command, name: string, flags: GrantFlags): Promise<void> {
  const { namespace } = parseGrantee(name, flags);
  const role = parseRole(flags.role);
  const seconds = flagSeconds('--ttl', flags.ttl);
  if (seconds < minSeconds) throw new UsageError(`--ttl ${flags.ttl}: a token lasts at least 10m`);

  const connection = program.opts<ConnectionFlags>();
  const address = flags.address ?? (connection.server?.startsWith('https://') ? connection.server : undefined);
  if (address !== undefined && !(address.startsWith('https://') && URL.canParse(address)))
    throw new UsageError(`--address ${address}: expected a URL such as https://cluster.example.com:6443`);

  const path = flags.to === '-' ? undefined : resolve(flags.to ?? `${name}.kubeconfig`);
  if (path !== undefined && lstatSync(path, { throwIfNoEntry: false }) !== undefined)
    throw new Error(`${path} exists: name another file with --to`);

  await withServer(program, async (client) => {
    const cluster = await sharedCluster(client, kubeconfigOf(connection).context, address);
    await grantAccess(client, { name, namespace, role, seconds }, ({ token, expirationTimestamp: expires }) => {
      // In a merged KUBECONFIG, a cluster named just `balsa` could stand for another one.
      const clusterName = `balsa-${new URL(cluster.server).host}`;
      const kubeconfig = writeKubeconfig(clusterName, `${name}.${namespace}`, { ...cluster, namespace, token });
      const facts = { name, namespace, role: flags.role, expires, server: cluster.server };
      if (path === undefined) return tell(flags, kubeconfig.trimEnd(), { ...facts, kubeconfig });

      createPrivateFile(path, kubeconfig);
      const summary = `${path} gives ${name} the role ${role.name} in namespace ${namespace} at ${cluster.server}, until ${expires}`;
      tell(flags, summary, { ...facts, path });
    });
  });
}

async function revoke(program: Command, name: string, flags: NamespaceFlags & OutputFlags): Promise<void> {
  const grantee = parseGrantee(name, flags);
  const deleted = await withServer(program, (client) => revokeAccess(client, grantee));
  if (deleted.length > 0)
    return tell(flags, `${deleted.join(' and ')} deleted in namespace ${grantee.namespace}`, { ...grantee, deleted });

  process.stderr.write(`balsactl: ${name} has no grant in namespace ${grantee.namespace}\n`);
  process.stderr.write('hint: list the grants with: balsactl get rolebindings -A -l balsa.io/access\n');
  process.exitCode = exitCodes.notFound;
}

/** `balsactl access grant | revoke`. */
export function addAccess(program: Command): void {
  const access = program.command('access').description('give a colleague or CI access to a namespace, or revoke it');
  access
    .command('grant <name>')
    .description(
      'create a service account with a role in one namespace, and write its kubeconfig. Repeat it for a new token',
    )
    .addOption(new NamespaceOption())
    .requiredOption('--role <role>', 'view, edit, admin, another ClusterRole, or role/<name>')
    .option('--ttl <duration>', 'time until the token expires', '24h')
    .option('--to <file>', 'the file to create, or - to print it (default: <name>.kubeconfig)')
    .option('--address <url>', 'the URL at which the user reaches the API (default: as in your kubeconfig)')
    .addOption(outputOption())
    .action((name: string, flags: GrantFlags) => grant(program, name, flags));
  access
    .command('revoke <name>')
    .description('delete the service account and the binding of a grant, which ends all its kubeconfigs')
    .addOption(new NamespaceOption())
    .addOption(outputOption())
    .action((name: string, flags: NamespaceFlags & OutputFlags) => revoke(program, name, flags));
}
