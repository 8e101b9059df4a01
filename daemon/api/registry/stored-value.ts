// What the store holds under an object's key: JSON, or what kube-apiserver has written there, protobuf or a line of JSON.

import { stringifyExact } from '../../apimachinery/exact-json.ts';
import { apiVersionOf, type KubernetesObject } from '../../apimachinery/resource.ts';
import { type ByteText, byteText, byteTextOf } from '../codec/byte-text.ts';
import { isCustomDefinition } from '../codec/custom-definitions.ts';
import { decodeObject } from '../codec/decode.ts';
import { decodeProtobuf, openEnvelope } from '../codec/protobuf.ts';
import { fromStoredDefinition } from '../customresources/stored-definition.ts';
import { isEnvelope } from '../protobuf/envelope.ts';
import type { ResourceRow } from '../resources/resource-row.ts';

const [open, close, newline] = [0x7b, 0x7d, 0x0a];

export const looksLikeObject = (value: Buffer): boolean =>
  value[0] === open ? value.at(-1) === close || value.at(-1) === newline : isEnvelope(value);

/** The JSON of a value. `onDamage` is told why one that has to be decoded cannot be. */
export function textOfValue(row: ResourceRow, value: Buffer, onDamage?: (error: unknown) => void): ByteText {
  if (value[0] === open && value.at(-1) === close) return byteTextOf(value);
  // Those say in which version they are stored, and get their defaults as they are read.
  if (isCustomDefinition(row.handle.definition)) return byteTextOf(value).trimEnd();
  try {
    return byteText(stringifyExact(adopted(row, value)));
  } catch (error) {
    onDamage?.(error);
    // Its reader finds no JSON, and serves what lets it be deleted.
    return '';
  }
}

/** As kube-apiserver reads it: with defaults. */
function adopted({ handle, defaults }: ResourceRow, value: Buffer): KubernetesObject {
  const { definition, kind } = handle;
  const read = isEnvelope(value) ? decodeProtobuf(definition, openEnvelope(value).raw) : JSON.parse(value.toString());
  const present = read.apiVersion === 'apiextensions.k8s.io/v1beta1' ? fromStoredDefinition(read) : read;
  const { object } = decodeObject<KubernetesObject>(definition, present);
  defaults?.(object);
  return { ...object, kind, apiVersion: apiVersionOf(handle) };
}
