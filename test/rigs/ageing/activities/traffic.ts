import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newCa } from '../../../../daemon/api/testing/certificates.ts';
import { eventuallySucceeds } from '../../../../daemon/lib/testing/eventually.ts';
import { eventually } from '../../../harness/test-node.ts';
import { peerProgram, startUntil } from '../cluster.ts';
import { type Activity, object, podOf, serviceOf, type Turn } from './activity.ts';

const curl = ({ agent }: Turn, ...args: string[]): Promise<unknown> =>
  eventuallySucceeds(
    `an answer to curl ${args.join(' ')}`,
    () => agent.namespace.exec(['curl', '-fsS', '--noproxy', '*', '--max-time', '5', ...args]),
    120_000,
    1000,
  );

/** Kills a client in the middle of its stream: after it has printed `wanted`, and `use` has ended. */
async function interrupt({ server }: Turn, command: string[], wanted: RegExp, use = async () => {}): Promise<void> {
  const client = await startUntil(server.namespace, command, wanted);
  const closed = once(client, 'close');
  await use().finally(() => client.kill('SIGKILL'));
  await closed;
}

export const traffic: Record<string, Activity> = {
  /** One pod behind every way in. */
  async routes(turn) {
    const { name, agent } = turn;
    const host = `${name}.example.com`;
    const { cert, key } = newCa(host);
    const trusted = join(agent.directory, `${name}.crt`);
    writeFileSync(trusted, cert);
    const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name, port: { number: 8080 } } } }];
    const gateway = (kind: string, spec: object): object =>
      object('gateway.networking.k8s.io/v1', kind, name, { spec });
    await turn.create(
      podOf(turn),
      serviceOf(turn, { type: 'LoadBalancer', externalTrafficPolicy: 'Local', sessionAffinity: 'ClientIP' }),
      object('v1', 'Secret', name, { type: 'kubernetes.io/tls', stringData: { 'tls.crt': cert, 'tls.key': key } }),
      object('networking.k8s.io/v1', 'NetworkPolicy', name, {
        spec: {
          podSelector: { matchLabels: { app: name } },
          ingress: [{ ports: [{ port: 8080 }] }, { from: [{ podSelector: { matchLabels: { app: name } } }] }],
        },
      }),
      object('networking.k8s.io/v1', 'Ingress', name, {
        spec: { tls: [{ hosts: [host], secretName: name }], rules: [{ host, http: { paths } }] },
      }),
      gateway('Gateway', { gatewayClassName: 'balsa', listeners: [{ name, port: 8000, protocol: 'HTTP' }] }),
      gateway('HTTPRoute', { parentRefs: [{ name }], rules: [{ backendRefs: [{ name, port: 8080 }] }] }),
    );
    await turn.waitFor('condition=Ready', `pod/${name}`);
    await curl(turn, `http://${await turn.kubectl('get', 'service', name, '-o=jsonpath={.spec.clusterIP}')}:8080`);
    await curl(turn, '--cacert', trusted, '--resolve', `${host}:443:${agent.namespace.address}`, `https://${host}`);
    await turn.waitFor('condition=Programmed', `gateway/${name}`);
    await curl(
      turn,
      `http://${await turn.kubectl('get', 'gateway', name, '-o=jsonpath={.status.addresses[0].value}')}:8000`,
    );
  },

  async streams(turn) {
    const { name, server, namespace } = turn;
    const container = {
      command: ['sh', '-c', 'echo started; exec serve'],
      ports: [{ containerPort: 8080, hostPort: 8090 }],
    };
    await turn.create(podOf(turn, { container }));
    await turn.waitFor('condition=Ready', `pod/${name}`);
    await turn.kubectl('exec', name, '--', 'true');
    await turn.kubectl('logs', name);
    await eventually('the pod proxy', () =>
      turn.kubectl('get', `--raw=/api/v1/namespaces/${namespace}/pods/${name}:8080/proxy/`),
    );
    for (const [i, program] of [['kubectl'], server.programs.balsactl].entries()) {
      const port = (turn.node === server ? 9000 : 9010) + i;
      const client = (verb: string, ...args: string[]): string[] => [
        ...[...program, `--kubeconfig=${server.kubeconfig}`],
        ...[verb, '-n', namespace, ...args],
      ];
      const fetchPage = async () => void (await curl({ ...turn, agent: server }, `http://127.0.0.1:${port}`));
      await Promise.all([
        interrupt(turn, client('exec', '-i', name, '--', 'sh', '-c', 'echo started; cat'), /started/),
        interrupt(turn, client('logs', '-f', name), /started/),
        interrupt(turn, client('port-forward', name, `${port}:8080`), /Forwarding/i, fetchPage),
      ]);
    }
  },

  aborted: ({ server, name }) =>
    server.namespace.exec([...peerProgram('impatient-client'), server.kubeconfig, name], { timeout: 240_000 }),
};
