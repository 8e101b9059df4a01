import t from 'tap';
import { createKubeletMetrics } from './kubelet-metrics.ts';

t.test('each end of a container is counted once, and failed starts by their kind', async (t) => {
  const metrics = createKubeletMetrics();
  const ended = (containerID) => ({ terminated: { containerID, exitCode: 3, reason: 'Error' } });
  const states = [
    { state: { running: {} } },
    { state: ended('a') },
    { lastState: ended('a') },
    { state: ended('a') },
    { state: ended('b') },
  ];
  const statuses = states.map((state) => ({ containerStatuses: [{ name: 'c', ...state }] }));
  for (const [i, status] of statuses.entries()) metrics.statusChanged(statuses[i - 1] ?? {}, status);
  metrics.startFailed({ spec: {} });
  metrics.podStarted({ spec: { hostUsers: false } });
  metrics.startFailed({ spec: { hostUsers: false } }, { container_type: 'container', code: 'RunContainerError' });
  t.strictSame((await metrics.registry.metrics()).match(/^kubelet_(started|terminated).*/gm), [
    'kubelet_started_pods_total 1',
    'kubelet_started_pods_errors_total 1',
    'kubelet_started_containers_errors_total{container_type="container",code="RunContainerError"} 1',
    'kubelet_started_user_namespaced_pods_total 1',
    'kubelet_started_user_namespaced_pods_errors_total 1',
    'kubelet_terminated_containers_total{container_type="container",exit_code="3",reason="Error"} 2',
  ]);
});
