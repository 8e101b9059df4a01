// A real Prometheus with the rights, the configuration and the rules that the monitoring guide gives.
import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { pages } from '../../docs/pages.ts';
import { stopProcess } from '../../harness/commands.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import type { Namespace } from '../../harness/namespace.ts';
import { eventually, type Teardown, type TestNode } from '../../harness/test-node.ts';

export type Labels = Readonly<Record<string, string>>;

export interface Rule {
  readonly name: string;
  /** Its `for`, in seconds. */
  readonly duration: number;
  readonly alerts: readonly { state: string; labels: Labels; annotations: Labels }[];
}

const program = join(fetched.prometheus(), 'bin/prometheus');
const guide = pages.find(({ path }) => path === 'docs/guide/monitoring.md')!;
const listenAddress = '127.0.0.1:9090';
const accountDirectory = '/var/run/secrets/kubernetes.io/serviceaccount';

function blockWith(part: string): string {
  const found = guide.blocks.filter(({ text }) => text.includes(part));
  if (found.length !== 1) throw new Error(`${guide.path} must have one code block with "${part}"`);
  return found[0].text;
}

/** Returns a token that is bound to a pod, as a kubelet's are. The pod only sleeps. */
async function createAccount(server: TestNode): Promise<string> {
  const metadata = { name: 'prometheus', namespace: 'monitoring' };
  const containers = [{ name: 'prometheus', image: 'balsa.local/demo:v1', command: ['sleep', '86400'] }];
  const spec = { serviceAccountName: 'prometheus', nodeName: server.name, containers };
  await server.apply(
    { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'monitoring' } },
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    { apiVersion: 'v1', kind: 'Pod', metadata, spec },
  );
  for (const line of blockWith('kubectl create clusterrole').split('\n'))
    await server.kubectl(line.split(' ').slice(1));
  const binding = ['--bound-object-kind=Pod', '--bound-object-name=prometheus'];
  return server.kubectl(['create', 'token', 'prometheus', '-n', 'monitoring', ...binding]);
}

/** Runs it on `host`, in a mount namespace that has the service account's files where a pod has them. */
export async function startPrometheus(t: Teardown, server: TestNode, host: Namespace) {
  const directory = temporaryDirectory(t);
  const files = {
    'prometheus.yml': blockWith('scrape_configs:'),
    'balsa-rules.yaml': blockWith('alert:'),
    'ca.crt': atob(parse(readFileSync(server.kubeconfig, 'utf8')).clusters[0].cluster['certificate-authority-data']),
    namespace: 'monitoring',
    token: (await createAccount(server)).trim(),
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const script = `mount -t tmpfs none /var/run; install -Dt ${accountDirectory} ca.crt namespace token; exec "$@"`;
  const command = [program, `--web.listen-address=${listenAddress}`, '--log.level=error'];
  const child = spawn(...host.enter(['unshare', '--mount', 'sh', '-ec', script, 'sh', ...command]), {
    cwd: directory,
    env: {
      PATH: process.env['PATH'],
      KUBERNETES_SERVICE_HOST: server.namespace.address,
      KUBERNETES_SERVICE_PORT: '6443',
    },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  t.teardown(() => stopProcess(child));

  const get = async (path: string) =>
    JSON.parse(await host.exec(['curl', '-sSf', '--noproxy', '*', `http://${listenAddress}/api/v1/${path}`])).data;
  await eventually('Prometheus starts', () => child.exitCode !== null || get('rules'), 180_000);
  if (child.exitCode !== null) throw new Error(`Prometheus ended with ${child.exitCode}`);
  return {
    rules: async (): Promise<Rule[]> => (await get('rules')).groups.flatMap(({ rules }) => rules),
    series: async (query: string): Promise<Labels[]> =>
      (await get(`query?query=${encodeURIComponent(query)}`)).result.map(({ metric }) => metric),
    /** Waits until there are that many targets, and all are up. */
    async targetsUp(count: number): Promise<void> {
      const check = async () => {
        const { activeTargets } = await get('targets?state=active');
        if (activeTargets.length === count && activeTargets.every(({ health }) => health === 'up')) return true;
        throw new Error(activeTargets.map((one) => `${one.scrapeUrl} ${one.health} ${one.lastError}`).join('\n'));
      };
      await eventually(`${count} targets are up`, check, 180_000, 2000);
    },
  };
}
