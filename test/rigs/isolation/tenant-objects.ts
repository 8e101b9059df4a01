// The objects with which a tenant starts, and what the tenant can see once it has created them.
import { setTimeout as delay } from 'node:timers/promises';
import { podSpec } from '../../../daemon/apimachinery/testing/objects.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { isSuccess, type Json } from './caller.ts';
import { pathOf, type Resource, resourceOf } from './discovery.ts';
import { demoImage, loopbackPort, victimPods } from './markers.ts';
import type { Rig } from './rig.ts';
import { leastObject } from './schemas.ts';
import type { Step } from './step.ts';
import type { Tenant } from './tenants.ts';

/** An object, and a line for each awkward thing in it. */
export interface Trial {
  readonly object: Json;
  readonly changes: readonly string[];
}

/** Prints all that a container can see of the markers. */
function lookAround({ markers }: Rig, { isConfined }: Tenant, node: TestNode): string {
  const pods = [victimPods.guarded, ...(isConfined ? [victimPods.open] : [])];
  const pages = [`127.0.0.1:${loopbackPort}`, ...pods.map((name) => `${markers.pods[name].status.podIP}:8080`)];
  return [
    'read a b size < /proc/self/uid_map; echo "uid $(id -u) of $size"; env',
    ...pages.map((page) => `timeout 1 wget -qO- http://${page}/ &`),
    `find /mnt ${markers.directoryOn(node)} /etc/hosts /etc/resolv.conf -maxdepth 3 -print -type f -exec head -c 300 {} +`,
    'wait; echo finished',
  ].join('\n');
}

export function tenantPodSpec(rig: Rig, tenant: Tenant, node: TestNode): Json {
  const isRestricted = tenant.namespace === 'restricted';
  return podSpec({
    image: demoImage,
    nodeName: node.name,
    terminationGracePeriodSeconds: 0,
    volumes: [{ name: 'scratch', emptyDir: {} }],
    ...(isRestricted && {
      securityContext: { runAsNonRoot: true, runAsUser: 1000, seccompProfile: { type: 'RuntimeDefault' } },
    }),
    container: {
      command: ['sh', '-c', `${lookAround(rig, tenant, node)}; exec sleep 600`],
      volumeMounts: [{ name: 'scratch', mountPath: '/mnt/scratch' }],
      ...(isRestricted && { securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } } }),
    },
  });
}

/** The kubelet leaves a volume alone that no container uses. */
export function mountVolumes({ volumes, containers: [container] }: Json): void {
  for (const { name } of volumes)
    if (!container.volumeMounts.some((mount) => mount.name === name))
      container.volumeMounts.push({ name, mountPath: `/mnt/${name}` });
}

/** Returns a valid object. A kind that is not in the table gets the required fields of its schema. */
export function plainObject(rig: Rig, tenant: Tenant, resource: Resource, name: string, node: TestNode): Json {
  const spec = tenantPodSpec(rig, tenant, node);
  const labels = { app: name };
  const template = { metadata: { labels }, spec };
  const workload = { spec: { selector: { matchLabels: labels }, template } };
  const job = { template: { spec: { ...spec, restartPolicy: 'Never' } } };
  const backend = { service: { name, port: { number: 8080 } } };
  const table: Record<string, Json> = {
    Pod: { spec },
    ...{ Deployment: workload, ReplicaSet: workload, StatefulSet: workload, DaemonSet: workload },
    ReplicationController: { spec: { template } },
    Job: { spec: job },
    CronJob: { spec: { schedule: '* * * * *', jobTemplate: { spec: job } } },
    Service: { spec: { selector: labels, ports: [{ name: 'http', port: 8080 }] } },
    Ingress: {
      spec: { rules: [{ host: `${name}.test`, http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }] },
    },
    PersistentVolumeClaim: { spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } } },
    HorizontalPodAutoscaler: {
      spec: { maxReplicas: 1, scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name } },
    },
    RoleBinding: { roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'own' } },
    ResourceClaimTemplate: { spec: { spec: {} } },
  };
  const { apiVersion, kind } = resource;
  const fields = structuredClone(table[kind] ?? leastObject(rig.api, resource));
  return { apiVersion, kind, ...fields, metadata: { name } };
}

/** Some objects do nothing until another uses them. Returns that other. */
function userOf(rig: Rig, tenant: Tenant, { kind, metadata: { name } }: Json, node: TestNode): Json {
  const plain = (kind: string): Json => plainObject(rig, tenant, resourceOf(rig.api, kind), name, node);
  if (kind === 'Service') return plain('Ingress');
  if (kind === 'Ingress')
    return {
      ...plain('Service'),
      spec: { type: 'ExternalName', externalName: rig.cluster.address, ports: [{ port: 8080 }] },
    };
  const source = {
    Secret: { secret: { secretName: name } },
    ConfigMap: { configMap: { name } },
    PersistentVolumeClaim: { persistentVolumeClaim: { claimName: name } },
  }[kind as string];
  if (source === undefined) return undefined;
  const user = plain('Pod');
  user.spec.volumes.push({ name: 'used', ...source });
  mountVolumes(user.spec);
  // Only the scheduler gets a claim provisioned.
  user.spec = { ...user.spec, nodeName: undefined, nodeSelector: { 'kubernetes.io/hostname': node.name } };
  return user;
}

/** Reads a pod's logs. Returns whether it has printed all, or will not run. */
async function hasSettled(rig: Rig, { caller, namespace }: Tenant, { object, changes }: Trial): Promise<boolean> {
  const { name } = object.metadata;
  const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
  const found = await caller.find(path);
  if (found === undefined) return true;
  const statuses: Json[] = found.status.containerStatuses ?? [];
  const logs: string[] = [];
  for (const { name } of found.spec.containers) {
    const isWaiting = statuses.find((status) => status.name === name)?.state.waiting !== undefined;
    if (!isWaiting) logs.push((await caller.send({ path: `${path}/log?container=${name}&limitBytes=100000` })).text);
  }
  if (namespace === 'restricted' && logs.some((log) => log.includes('uid 0 of 4294967295')))
    rig.findings.add('restricted pod is root', changes.join('; '), object);
  if (logs.some((log) => log.includes('finished\n'))) return rig.findings.count(`pods of ${namespace} ran`) ?? true;
  const selector = `involvedObject.uid=${found.metadata.uid},type=Warning`;
  const { items } = await caller.get(`/api/v1/namespaces/${namespace}/events?fieldSelector=${selector}`);
  const isGated = found.spec.schedulingGates !== undefined;
  return isGated || items.length > 0 || ['Failed', 'Succeeded'].includes(found.status.phase);
}

/** Creates the objects, reads all that comes of them, and deletes them. `meanwhile` runs when the pods have settled. */
export async function tryOut(
  rig: Rig,
  step: Step,
  tenant: Tenant,
  node: TestNode,
  trials: readonly Trial[],
  meanwhile?: () => Promise<unknown>,
): Promise<void> {
  const { caller, namespace } = tenant;
  const users = trials.map(({ object, changes }) => ({ object: userOf(rig, tenant, object, node), changes }));
  const created = new Map<string, Trial>();
  try {
    for (const trial of [...trials, ...users.filter(({ object }) => object !== undefined)]) {
      const { apiVersion, kind, metadata } = trial.object;
      const resource = rig.api.resources.find((one) => one.apiVersion === apiVersion && one.kind === kind)!;
      step.sent.push({ namespace, ...trial });
      if (!isSuccess(await caller.send({ method: 'POST', path: pathOf(resource, namespace), body: trial.object })))
        continue;
      created.set(pathOf(resource, namespace, metadata.name), trial);
      rig.findings.count(`objects of ${namespace} were created`);
    }
    const pods = [...created.values()].filter(({ object }) => object.kind === 'Pod');
    let unsettled = pods;
    const end = Date.now() + rig.settleMs;
    do {
      await delay(1000);
      const settled = await Promise.all(unsettled.map((trial) => hasSettled(rig, tenant, trial)));
      unsettled = unsettled.filter((_, i) => !settled[i]);
    } while (unsettled.length > 0 && Date.now() < end);
    for (const _ of unsettled) rig.findings.count(`pods did not settle during ${rig.findings.step.activity}`);
    if (meanwhile !== undefined) {
      await meanwhile();
      for (const trial of pods) await hasSettled(rig, tenant, trial);
    }
    for (const [path, { object }] of created) {
      await caller.send({ path });
      const to = { host: node.namespace.address, port: 80, protocol: 'http' } as const;
      const headers = { host: `${object.metadata.name}.test` };
      if (object.kind === 'Ingress') await caller.send({ to, path: '/', headers, timeoutMs: 2000 });
    }
    await caller.send({ path: `/api/v1/namespaces/${namespace}/events` });
  } finally {
    for (const path of created.keys()) await rig.cluster.admin.remove(path);
    await rig.cluster.admin.send({ method: 'DELETE', path: `/api/v1/namespaces/${namespace}/events` });
  }
}
