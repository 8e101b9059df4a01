import type { SchedulerPlugin } from './plugin.ts';
import { nodeDeclaredFeatures } from './plugins/declared-features.ts';
import { dynamicResources } from './plugins/dynamic-resources.ts';
import { imageLocality } from './plugins/image-locality.ts';
import { interPodAffinity } from './plugins/inter-pod-affinity.ts';
import { nodeAffinity } from './plugins/node-affinity.ts';
import { nodeName, nodePorts, nodeUnschedulable, schedulingGates } from './plugins/node-basics.ts';
import { nodeResourcesBalancedAllocation, nodeResourcesFit } from './plugins/node-resources-fit.ts';
import { nodeVolumeLimits } from './plugins/node-volume-limits.ts';
import { podTopologySpread } from './plugins/pod-topology-spread.ts';
import { taintToleration } from './plugins/taint-toleration.ts';
import { typescriptPlugins } from './plugins/typescript-plugins.ts';
import { volumeBinding } from './plugins/volume-binding.ts';
import { volumeRestrictions } from './plugins/volume-restrictions.ts';
import { volumeZone } from './plugins/volume-zone.ts';

/** The default profile: filters run in this order, the first to reject a node names the reason. */
export const defaultPlugins: readonly SchedulerPlugin[] = [
  schedulingGates,
  nodeUnschedulable,
  nodeName,
  taintToleration,
  nodeAffinity,
  nodePorts,
  nodeResourcesFit,
  volumeRestrictions,
  nodeVolumeLimits,
  volumeBinding,
  volumeZone,
  podTopologySpread,
  interPodAffinity,
  dynamicResources,
  nodeDeclaredFeatures,
  typescriptPlugins,
  nodeResourcesBalancedAllocation,
  imageLocality,
];
