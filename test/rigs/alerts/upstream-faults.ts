// A fault for each metric that only the usual alerts for etcd and Kubernetes read, such as those of
// kube-prometheus-stack. The faults are caused in this order on one cluster, and each is mended by its teardown.
import { execFileSync, spawn } from 'node:child_process';
import { join } from 'node:path';
import { every } from '../../../daemon/lib/periodic.ts';
import { stopProcess } from '../../harness/commands.ts';
import type { Namespace } from '../../harness/namespace.ts';
import { serverPair } from '../../harness/server-pair.ts';
import { createTestCluster, type Teardown, type TestNode } from '../../harness/test-node.ts';
import { mountFileSystem } from '../../harness/volumes.ts';
import { joinNode, keepFilesInMemory } from './cluster.ts';
import { stallDisk } from './faults.ts';
import { startPrometheus } from './prometheus.ts';

/** Of the three servers, only `first` runs pods. `agent` is not started. */
export async function startThreeServers(t: Teardown) {
  keepFilesInMemory(t);
  const { nodes, outside } = createTestCluster(t, 4);
  const [first, second, third, agent] = nodes;
  mountFileSystem(t, 'ext4', 4096, third.dataDir);
  await first.start(180_000);
  const host = outside();
  const prometheus = await startPrometheus(t, first, host);
  for (const server of [second, third]) await joinNode(server, first, 'server');
  await prometheus.targetsUp(4);
  return { first, second, third, agent, host, prometheus };
}

export type ThreeServers = Awaited<ReturnType<typeof startThreeServers>>;

interface Fault {
  /** Queries that have a result under this fault, and none on a healthy cluster. */
  readonly symptoms: readonly string[];
  cause(cluster: ThreeServers, t: Teardown): Promise<void>;
}

function runUntilTeardown(t: Teardown, namespace: Namespace, script: string): void {
  const child = spawn(...namespace.enter([process.execPath, '-e', script]), { stdio: ['ignore', 'ignore', 'inherit'] });
  t.teardown(() => stopProcess(child, 'SIGTERM'));
}

/** Each writer puts one key again and again, through the server's etcd port. */
function keepWriting(t: Teardown, server: TestNode, writers: number): void {
  const script = `
    const read = (name) => require('fs').readFileSync('${server.dataDir}/pki/etcd/' + name);
    const tls = { ca: read('ca.crt'), cert: read('healthcheck-client.crt'), key: read('healthcheck-client.key') };
    const session = require('http2').connect('https://localhost:2379', tls);
    const write = () =>
      session.request({ ':method': 'POST', ':path': '/v3/kv/put' })
        .on('close', () => setTimeout(write, Math.random() * 400)).end('{"key":"YQ=="}').resume();
    for (let each = 0; each < ${writers}; each++) write();`;
  runUntilTeardown(t, server.namespace, script);
}

export const upstreamFaults: Readonly<Record<string, Fault>> = {
  'an aggregated API fails for ten seconds in twenty': {
    symptoms: ['aggregator_unavailable_apiservice_total{name="v1.shop.example",reason="FailedDiscoveryCheck"} > 1'],
    async cause({ first, host }, t) {
      const { cert, key } = await serverPair('shop');
      const respond = `(_, response) => response.writeHead(Date.now() % 20000 < 10000 ? 200 : 500).end('{}')`;
      runUntilTeardown(
        t,
        host,
        `require('https').createServer(${JSON.stringify({ cert, key })}, ${respond}).listen(443)`,
      );
      await first.kubectl(['create', 'service', 'externalname', 'shop', `--external-name=${host.address}`]);
      await first.apply({
        apiVersion: 'apiregistration.k8s.io/v1',
        kind: 'APIService',
        metadata: { name: 'v1.shop.example' },
        spec: {
          group: 'shop.example',
          version: 'v1',
          groupPriorityMinimum: 100,
          versionPriority: 10,
          insecureSkipTLSVerify: true,
          service: { namespace: 'default', name: 'shop' },
        },
      });
      t.teardown(async () => void (await first.kubectl(['delete', 'apiservice/v1.shop.example'])));
      // The servers check an API every 30 s, and whenever a Service or its endpoints change.
      const touch = () => first.tryKubectl(['annotate', '--overwrite', 'service/shop', `touched=${Date.now()}`]);
      const touching = every(6000, {}, async () => void (await touch()));
      t.teardown(() => touching.stop());
    },
  },
  "an upload fills the queue of a server's link to its peers": {
    symptoms: ['histogram_quantile(0.5, rate(etcd_network_peer_round_trip_time_seconds_bucket[1m])) > 0.2'],
    async cause({ second, host }, t) {
      const tc = (command: string) => second.namespace.exec(['tc', ...command.split(' ')]);
      await tc('qdisc add dev eth0 root handle 1: htb');
      t.teardown(async () => void (await tc('qdisc del dev eth0 root')));
      await tc('class add dev eth0 parent 1: classid 1:1 htb rate 2mbit');
      for (const port of ['sport', 'dport'])
        await tc(`filter add dev eth0 parent 1: u32 match ip ${port} 2380 0xffff flowid 1:1`);
      const upload = `
        const socket = require('dgram').createSocket({ type: 'udp4', sendBufferSize: 100000 });
        const send = () => socket.send(Buffer.alloc(1400), 2380, '${host.address}', send);
        send();`;
      runUntilTeardown(t, second.namespace, upload);
    },
  },
  "a server's disk stalls": {
    symptoms: ['histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket[1m])) > 0.25'],
    async cause({ first, third }, t) {
      stallDisk(t, third.dataDir);
      // With one writer, nearly every stall would hit the write to the log instead.
      keepWriting(t, first, 8);
    },
  },
  'an agent cannot save its renewed certificates': {
    symptoms: [
      'kubelet_certificate_manager_client_ttl_seconds < 80',
      'kubelet_certificate_manager_server_ttl_seconds < 80',
      'kubelet_certificate_manager_client_expiration_renew_errors > 1',
      'kubelet_server_expiration_renew_errors > 1',
    ],
    async cause({ first, agent }, t) {
      await first.balsactlOutput('config', 'set', 'certificate-lifetime=240s');
      await joinNode(agent, first, 'agent');
      const pki = join(agent.dataDir, 'pki');
      execFileSync('mount', ['--bind', '-o', 'ro', pki, pki]);
      t.teardown(async () => void execFileSync('umount', ['--lazy', pki]));
    },
  },
  'firewalls part all servers, and clients still write': {
    symptoms: [
      'count(rate(etcd_network_peer_sent_failures_total[1m]) > 0.1) >= 3',
      'rate(etcd_server_proposals_failed_total[1m]) > 5',
    ],
    async cause({ second, third }, t) {
      const rules = 'type filter hook input priority 0; tcp dport 2380 drop; tcp sport 2380 drop;';
      // If two servers kept their quorum, they would take the third out of Prometheus's targets.
      for (const { namespace } of [second, third]) {
        await namespace.exec(['nft', `table ip firewall { chain peers { ${rules} }; }\n`]);
        t.teardown(async () => void (await namespace.exec(['nft', 'delete table ip firewall'])));
      }
      keepWriting(t, third, 500);
    },
  },
};
