// Hosts with systemd and the stand-in for k3s, on a switch that leads nowhere else.
import { execFileSync } from 'node:child_process';
import { copyFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { createHttpsClient, type HttpsClient } from '../../../../daemon/client/https-client.ts';
import { readKubeconfig } from '../../../../daemon/client/kubeconfig.ts';
import { projectRoot } from '../../../../scripts/lib/project-files.ts';
import type { Scope } from '../../../bench/common/clean-up.ts';
import { startServer } from '../../../bench/common/processes.ts';
import { kubeletSysctls, Testbed } from '../../../bench/common/testbed.ts';
import { bootSystemdHost, prepareSystemdHost, type SystemdHost } from '../../../harness/machines/systemd-host.ts';
import type { Namespace } from '../../../harness/namespace.ts';
import { debianEtcdDirectory } from '../../../harness/test-etcd.ts';
import { programOfAnyRelease } from '../../differential/programs.ts';
import { newCredentials } from '../source/credentials.ts';
import { apiAddress, type NodeFiles } from './nodes.ts';

export type Host = SystemdHost & NodeFiles;

export interface Site {
  /** The first runs the old control plane. */
  readonly hosts: readonly Host[];
  /** The hosts' /mnt. */
  readonly shared: string;
  /** For the logs. */
  readonly out: string;
  /** False leaves the API's address to pods. */
  readonly hasHaproxy: boolean;
}

const suite = 'bookworm';
const packages = ['sudo', 'iptables', 'iproute2', 'procps'];
export const standIn = fileURLToPath(new URL('stand-in', import.meta.url));

/** The kubelet insists on these, and the machine's own are out of a host's reach. */
const fakeKernelFiles = [
  'ln -s null /dev/kmsg',
  ...Object.entries(kubeletSysctls).map(
    ([name, value]) => `file=$(mktemp -p /run); echo ${value} >$file; mount --bind $file /proc/sys/${name}`,
  ),
].join('\n');

/** Call it while there is a network. */
export const prepareHosts = (): unknown => prepareSystemdHost(suite, packages);

/** Connects with a kubeconfig of the host, to `address` and to the file's port. */
export function connect(scope: Scope, host: Host, kubeconfig: string, address = host.address): HttpsClient {
  const tls = readKubeconfig(join(host.root, kubeconfig));
  const client = createHttpsClient({ servers: [`https://${address}:${new URL(tls.server).port}`], tls });
  scope.teardown(() => client.close());
  return client;
}

async function startHaproxy(balancer: Namespace, { hosts, out }: Site): Promise<void> {
  const servers = hosts
    .filter(({ role }) => role === 'server')
    .map(({ name, address }) => `server ${name} ${address}:6443 check`);
  const timeouts = ['connect 5s', 'client 50s', 'server 50s'].map((timeout) => `timeout ${timeout}`);
  const config = [
    'global',
    'maxconn 500',
    'listen api',
    'bind :6443',
    'mode tcp',
    'balance roundrobin',
    ...timeouts,
    ...servers,
  ];
  writeFileSync(join(out, 'haproxy.cfg'), `${config.join('\n')}\n`);
  await startServer(...balancer.enter(['haproxy', '-f', join(out, 'haproxy.cfg')]), out, 'haproxy');
}

/** Boots a host for each node, with its files. k3s is not started. */
export async function bootSite(scope: Scope, nodes: readonly NodeFiles[], given: Omit<Site, 'hosts'>): Promise<Site> {
  const { wires } = new Testbed(scope);
  const balancer = wires.plug('balancer');
  scope.teardown(() => balancer.destroy());
  const stack = dirname(process.env['BALSA_CNI_BIN_DIR']);
  const [kubernetes, etcd] = [dirname(programOfAnyRelease('kubelet')), debianEtcdDirectory()];
  const hosts: Host[] = [];
  for (const node of nodes) {
    const host = await bootSystemdHost(suite, node.name, wires, given.shared, {
      packages,
      directories: [projectRoot, stack, kubernetes, etcd],
    });
    scope.teardown(() => host.destroy());
    hosts.push(Object.assign(host, node));
    const install = (name: string, as = name) =>
      copyFileSync(join(standIn, name), join(host.root, 'usr/local/bin', as));
    install('k3s');
    install('k3s-killall.sh');
    install('k3s-uninstall.sh', node.unit.replace('.service', '-uninstall.sh'));
    // Unpacked inside, where the host's absolute links lead to its own files.
    execFileSync('tar', ['-cf', join(given.shared, 'node.tar'), '-C', node.directory, '.']);
    await host.sh(`tar -xf /mnt/node.tar -C / --keep-directory-symlink --no-overwrite-dir
      for name in kubectl ctr; do ln -sf k3s /usr/local/bin/$name; done`);
    await host.sh(fakeKernelFiles);
    if (node.role === 'agent')
      for (const server of hosts.filter(({ role }) => role === 'server'))
        await server.sh(`iptables -A INPUT -s ${host.address} -p tcp --dport 6440 -j DROP`);
  }
  const variables = {
    PATH: `${stack}/bin:${kubernetes}:${etcd}:$PATH`,
    BALSA_CNI_BIN_DIR: `${stack}/cni`,
    BALSA_KUBERNETES_BIN: kubernetes,
    STAND_IN: join(standIn, 'program.ts'),
  };
  writeFileSync(
    join(given.shared, 'stand-in.env'),
    Object.entries(variables)
      .map(([key, value]) => `export ${key}="${value}"\n`)
      .join(''),
  );
  const addresses = Object.fromEntries(hosts.map(({ name, address }) => [name, address]));
  const credentials = newCredentials([...Object.values(addresses), apiAddress]);
  writeFileSync(join(given.shared, 'site.json'), JSON.stringify({ addresses, credentials }));
  const site = { ...given, hosts };
  if (site.hasHaproxy) await startHaproxy(balancer, site);
  else balancer.connect(false);
  return site;
}

export async function startK3s({ hosts }: Site): Promise<void> {
  for (const host of hosts) await host.sh('[ ! -e /prepare.sh ] || sh -e /prepare.sh');
  await Promise.all(
    hosts.map((host) => host.sh(`systemctl daemon-reload; systemctl enable --now ${host.unit}`, 600_000)),
  );
}

export async function saveLogs({ hosts, out }: Site): Promise<void> {
  for (const host of hosts)
    writeFileSync(
      join(out, `${host.name}.log`),
      (await host.try('journalctl --no-pager; tail -n 50 /var/log/k3s/*.log')).output,
    );
}
