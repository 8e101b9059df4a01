import { decodeObject } from '../../apimachinery/codec/decode.ts';
import { apiVersionOf, type KubernetesObject } from '../../apimachinery/resource.ts';
import type { Scale } from '../../apimachinery/types/autoscaling-v1.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { scaleKind, scaleOf } from '../subresources/scale-view.ts';
import type { AdmissionRequest, ObjectKind } from './admission.ts';
import { replaceObject } from './replace-object.ts';

/** How webhooks and policies see what a request is about: in the version they asked for, a scaled object as its `Scale`. */
export interface ObjectView {
  readonly kind: ObjectKind;
  readonly show: (object: KubernetesObject | undefined) => KubernetesObject | undefined;
  /** Puts what they made of it in the place of the request's object. */
  readonly take: (changed: unknown) => void;
}

const decoded = ({ definition }: ObjectKind, value: unknown): KubernetesObject =>
  definition === undefined ? (value as KubernetesObject) : decodeObject<KubernetesObject>(definition, value).object;

/** An object in the version of another row of the same storage. */
function inVersionOf(row: ResourceDescriptor, shown: ResourceDescriptor, object: KubernetesObject): KubernetesObject {
  const stored = row === shown ? object : (row.stored?.toStored(object) ?? object);
  const view = row === shown ? object : (shown.stored?.fromStored(stored) ?? stored);
  return { ...view, apiVersion: apiVersionOf(shown.handle), kind: shown.handle.kind };
}

/** `shown`: the row whose version was asked for. */
export function objectView(request: AdmissionRequest, shown: ResourceDescriptor): ObjectView {
  const { row, objectKind, subresource } = request;
  if (objectKind !== undefined) {
    const { kind } = objectKind;
    return {
      kind: objectKind,
      show: (object) => object && { ...object, apiVersion: apiVersionOf(objectKind), kind },
      take: (changed) => replaceObject(request, decoded(objectKind, changed)),
    };
  }
  if (subresource === 'scale' && row.scale !== undefined) {
    const { setReplicas } = row.scale;
    return {
      kind: scaleKind,
      show: (object) => object && scaleOf(row, object),
      take: (changed) => setReplicas(request.object!, (decoded(scaleKind, changed) as Scale).spec?.replicas ?? 0),
    };
  }
  return {
    kind: shown.handle,
    show: (object) => object && inVersionOf(row, shown, object),
    take: (changed) => replaceObject(request, inVersionOf(shown, row, decoded(shown.handle, changed))),
  };
}
