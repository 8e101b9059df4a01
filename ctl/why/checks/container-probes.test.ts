import t from 'tap';
import { ranked } from '../conclusion.ts';
import { checkObject } from '../kinds.ts';
import { diagnosed } from '../testing/diagnosed.ts';
import { thoroughFacts } from '../testing/thorough-facts.ts';
import { walkFrom } from '../walk.ts';

/** The first cause of a pod that listens on its one port, named `renamed`, and whose readiness probe has `port`. */
async function causeOf(port: string | number, reason: string) {
  const ports = [{ name: 'renamed', containerPort: 8000 }];
  const startedAt = '2020-01-01T00:00:00Z';
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { namespace: 'a', name: 'web', uid: 'web' },
    spec: { nodeName: 'n', containers: [{ name: 'main', ports, readinessProbe: { httpGet: { port } } }] },
    status: {
      phase: 'Running',
      conditions: diagnosed('main.balsa.io/ProbeFailed', { reason, field: 'readinessProbe.httpGet.port' }, startedAt),
      containerStatuses: [{ name: 'main', restartCount: 0, ready: false, state: { running: { startedAt } } }],
    },
  };
  const listeningPorts = () => [{ port: 8000, protocol: 'TCP', loopback: false }];
  return ranked(walkFrom(pod, checkObject, thoroughFacts({ pods: [pod] }, { listeningPorts })))[0];
}

t.test("a probe's wrong number is corrected, but not a name that a Service may use too", async (t) => {
  t.match(await causeOf(80, 'ConnectionRefused'), { next: /^set readinessProbe.httpGet.port to 8000/ });
  t.match(await causeOf('http', 'UnknownPort'), { next: /^a remedy/ });
});
