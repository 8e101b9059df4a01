import { decodeProtobuf, openEnvelope, ProtobufError } from '../../../../daemon/api/protobuf/decode.ts';
import { encodeMessage } from '../../../../daemon/api/protobuf/encode.ts';
import { DecodeError, decodeObject } from '../../../../daemon/apimachinery/codec/decode.ts';
import { controllerrevisions, pods, secrets, services } from '../../../../daemon/apimachinery/types/resources.ts';
import { refusing } from '../inputs.ts';

const metadata = { name: 'a', labels: { b: 'c' }, creationTimestamp: '2020-01-01T00:00:00Z' };
const examples = [
  [
    pods,
    { spec: { containers: [{ name: 'c', resources: { limits: { cpu: '1' } }, ports: [{ containerPort: 80 }] }] } },
  ],
  [services, { spec: { ports: [{ port: 80, targetPort: 'http' }] } }],
  [secrets, { data: { key: 'eA==' } }],
  [controllerrevisions, { revision: 1, data: { a: [1] } }],
] as const;

export const seeds = examples.map(([{ definition }, fields], index) =>
  Buffer.concat([Buffer.of(index), encodeMessage(definition, { metadata, ...fields })]),
);

export function fuzz(data: Buffer): void {
  const [{ definition }] = examples[(data[0] ?? 0) % examples.length]!;
  const message = data.subarray(1);
  refusing([ProtobufError], () => openEnvelope(Buffer.concat([Buffer.from('k8s\0'), message])));
  refusing([ProtobufError, DecodeError], () => decodeObject(definition, decodeProtobuf(definition, message)));
}
