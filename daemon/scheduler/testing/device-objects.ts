import { node as readyNode } from '../../apimachinery/testing/objects.ts';
import type { Node, Pod, PodSpec } from '../../apimachinery/types/core-v1.ts';
import type {
  Device,
  DeviceRequest,
  DeviceSelector,
  DeviceSubRequest,
  ExactDeviceRequest,
  ResourceSlice,
  ResourceSliceSpec,
} from '../../apimachinery/types/resource-v1.ts';

/** Short forms of the objects of dynamic resource allocation. */

export const driver = 'gpu.example.com';

export const cel = (...expressions: string[]): DeviceSelector[] =>
  expressions.map((expression) => ({ cel: { expression } }));

/** A request for devices of the class `gpu`. */
export const exactly = (name: string, more: Partial<ExactDeviceRequest> = {}): DeviceRequest => ({
  name,
  exactly: { deviceClassName: 'gpu', ...more },
});

export const firstAvailable = (
  name: string,
  alternatives: Record<string, Partial<DeviceSubRequest>>,
): DeviceRequest => ({
  name,
  firstAvailable: Object.entries(alternatives).map(([name, more]) => ({ name, deviceClassName: 'gpu', ...more })),
});

/** A slice that is a whole pool, on the node `n1` unless `more` says where. */
export const slice = (
  name: string,
  devices: (string | Device)[],
  more: Partial<ResourceSliceSpec> = { nodeName: 'n1' },
): ResourceSlice => ({
  metadata: { name },
  spec: {
    driver,
    pool: { name, generation: 1, resourceSliceCount: 1 },
    devices: devices.map((device) => (typeof device === 'string' ? { name: device } : device)),
    ...more,
  },
});

export const node = (name: string, labels: Record<string, string> = {}): Node =>
  readyNode(name, { labels, capacity: { pods: '500' } });

/** A pod that uses the claims of these names. */
export const podWithClaims = (namespace: string, name: string, claims: string[], more: Partial<PodSpec> = {}): Pod => ({
  metadata: { namespace, name },
  spec: {
    automountServiceAccountToken: false,
    containers: [{ name: 'c', image: 'app:v1' }],
    resourceClaims: claims.map((claim) => ({ name: claim, resourceClaimName: claim })),
    ...more,
  },
});
