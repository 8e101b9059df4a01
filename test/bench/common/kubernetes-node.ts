import { readdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { cached } from '../../../scripts/lib/cache.ts';
import { unpackPackages } from '../../../scripts/lib/debian.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { programPath } from '../../rigs/differential/programs.ts';
import { type ServerProcess, startServer, versionOf } from './processes.ts';
import type { Server } from './testbed.ts';

/** High enough never to hold a request back. */
export const noRateLimit = 5000;

/** Returns a directory with Debian 13's `nft`, so that kube-proxy, which runs it for each change, is not held back by an old one. */
function currentNftDirectory(): string {
  const root = unpackPackages({ suite: 'trixie', packages: ['nftables'], withDependencies: true });
  return cached('bench-nft', root, (draft) => {
    const find = (directory: string, pattern: RegExp): string =>
      join(directory, readdirSync(directory).find((name) => pattern.test(name)) ?? 'missing');
    const libraries = find(join(root, 'usr/lib'), /-linux-gnu$/);
    const command = `"${find(libraries, /^ld-linux/)}" --library-path "${libraries}" "${root}/usr/sbin/nft"`;
    writeFileSync(join(draft, 'nft'), `#!/bin/sh\nexec ${command} "$@"\n`, { mode: 0o755 });
  });
}

/** Fetches kube-proxy's `nft`, puts it on PATH, and returns its version and the kubelet's. */
export function prepareKubernetesNode(): string {
  process.env['PATH'] = `${currentNftDirectory()}:${process.env['PATH']}`;
  return `Kubernetes ${versionOf(programPath('kubelet'))}, nft ${versionOf('nft')}`;
}

/** Runs a program in the host's network namespace, with `config` as its configuration file. It ends with the host. */
export function startOn(host: TestNode, program: string, config: string, ...flags: string[]): Promise<ServerProcess> {
  const name = basename(program);
  const configFile = join(host.directory, `${name}.config`);
  writeFileSync(configFile, config);
  return startServer(...host.namespace.enter([program, `--config=${configFile}`, ...flags]), host.directory, name);
}

/** Starts kube-proxy in nftables mode, with neither a rate limit nor a pause between two syncs, unless `settings` say otherwise. */
export function startKubeProxy(
  host: TestNode,
  server: Pick<Server, 'kubeconfig'>,
  settings: object = {},
  program = programPath('kube-proxy'),
): Promise<ServerProcess> {
  const config = {
    apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
    kind: 'KubeProxyConfiguration',
    mode: 'nftables',
    hostnameOverride: host.name,
    clusterCIDR: '10.244.0.0/16',
    clientConnection: { kubeconfig: server.kubeconfig, qps: noRateLimit, burst: noRateLimit },
    // Zero would mean the default of one second.
    nftables: { minSyncPeriod: '1ms' },
    // The size of the conntrack table is the host's.
    conntrack: { maxPerCore: 0 },
    oomScoreAdj: 0,
    ...settings,
  };
  return startOn(host, program, JSON.stringify(config));
}
