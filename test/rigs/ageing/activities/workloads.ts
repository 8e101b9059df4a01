import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { podTemplate } from '../../../../daemon/apimachinery/testing/objects.ts';
import { imageArchive } from '../../../../scripts/image-archive.mjs';
import { eventually } from '../../../harness/test-node.ts';
import { type Activity, object, onNode, podOf, serviceOf, workloadOf } from './activity.ts';

const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } };
const probe = { periodSeconds: 1 };

export const workloads: Record<string, Activity> = {
  async deployment(turn) {
    const { name } = turn;
    const container = {
      readinessProbe: { ...probe, httpGet: { port: 8080 } },
      livenessProbe: { ...probe, exec: { command: ['true'] } },
    };
    const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name };
    await turn.create(
      workloadOf(turn, 'Deployment', {}, { container }),
      object('policy/v1', 'PodDisruptionBudget', name, {
        spec: { minAvailable: 1, selector: { matchLabels: { app: name } } },
      }),
      object('autoscaling/v2', 'HorizontalPodAutoscaler', name, { spec: { scaleTargetRef, maxReplicas: 2 } }),
    );
    await turn.waitFor('condition=Available', `deployment/${name}`);
    await turn.kubectl('set', 'image', `deployment/${name}`, 'main=balsa.local/demo:v2');
    await turn.kubectl('rollout', 'status', `deployment/${name}`);
  },

  async statefulset(turn) {
    const spec = {
      serviceName: turn.name,
      volumeClaimTemplates: [{ metadata: { name: 'data' }, spec: claim }],
      persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' },
    };
    const container = { volumeMounts: [{ name: 'data', mountPath: '/tmp' }] };
    await turn.create(workloadOf(turn, 'StatefulSet', spec, { container }), serviceOf(turn, { clusterIP: 'None' }));
    await turn.waitFor('jsonpath={.status.readyReplicas}=1', `statefulset/${turn.name}`);
  },

  /** Mounts every kind of volume that the kubelet fills, on both nodes. */
  async daemonset(turn) {
    const { name } = turn;
    const volumes = [
      { name: 'config', configMap: { name } },
      { name: 'secret', secret: { secretName: name } },
      { name: 'memory', emptyDir: { medium: 'Memory' } },
      { name: 'scratch', emptyDir: {} },
      { name: 'token', projected: { sources: [{ serviceAccountToken: { path: 'token', audience: name } }] } },
    ];
    const volumeMounts = [
      ...volumes.map((volume) => ({ name: volume.name, mountPath: `/mnt/${volume.name}` })),
      { name: 'config', mountPath: '/mnt/file', subPath: 'key' },
    ];
    const container = { volumeMounts, envFrom: [{ secretRef: { name } }], resources: { requests: { cpu: '1m' } } };
    await turn.create(
      object('v1', 'ConfigMap', name, { data: { key: name.repeat(2000) } }),
      object('v1', 'Secret', name, { stringData: { key: name } }),
      workloadOf(turn, 'DaemonSet', {}, { nodeSelector: {}, volumes, container }),
    );
    await turn.waitFor('jsonpath={.status.numberReady}=2', `daemonset/${name}`);
  },

  async job(turn) {
    const { name } = turn;
    const template = podTemplate(name, onNode(turn, { restartPolicy: 'Never', container: { command: ['true'] } }));
    await turn.create(
      object('batch/v1', 'Job', name, { spec: { template, ttlSecondsAfterFinished: 86_400 } }),
      object('batch/v1', 'CronJob', name, { spec: { schedule: '0 0 29 2 *', jobTemplate: { spec: { template } } } }),
    );
    await turn.waitFor('condition=Complete', `job/${name}`);
  },

  async crash(turn) {
    await turn.create(podOf(turn, { container: { command: ['sh', '-c', 'seq 1000; exit 1'] } }));
    const restarts = ['get', 'pod', turn.name, '-o=jsonpath={.status.containerStatuses[0].restartCount}'];
    await eventually('two restarts', async () => Number(await turn.kubectl(...restarts)) >= 2, 240_000, 2000);
    // These go with the pod, so no measure would see them.
    const logs = join(turn.node.dataDir, 'logs/pods');
    const ofPod = readdirSync(logs).find((directory) => directory.includes(turn.name));
    await eventually('the logs of two runs at most', () => readdirSync(join(logs, ofPod, 'main')).length <= 2);
  },

  /** Pods that never start. */
  async stuck(turn) {
    const { name } = turn;
    const stuck = (suffix: string, fields: object): object => podOf({ ...turn, name: `${name}-${suffix}` }, fields);
    await turn.create(
      stuck('image', { image: `127.0.0.1:1/${name}:1` }),
      stuck('volume', { volumes: [{ name: 'absent', secret: { secretName: name } }] }),
      stuck('node', { nodeSelector: { [name]: name } }),
    );
    await turn.waitFor('condition=PodScheduled=false', `pod/${name}-node`);
    await turn.waitFor('condition=PodReadyToStartContainers', `pod/${name}-image`);
  },

  async image({ name, server, node, balsactl }) {
    const image = `balsa.local/${name}:1`;
    const files = [{ name, content: Buffer.from(name.repeat(10_000)) }];
    const directory = mkdtempSync(join(server.directory, 'image-'));
    writeFileSync(join(directory, 'image.tar'), (await imageArchive([{ name: image, files, config: {} }])).archive);
    await balsactl('image', 'import', `--node=${node.name}`, join(directory, 'image.tar'));
    rmSync(directory, { recursive: true });
    await balsactl('image', 'remove', `--node=${node.name}`, image, '--yes');
  },
};
