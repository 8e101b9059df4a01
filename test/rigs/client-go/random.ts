// Reads random objects that the official Go client wrote (random/main.go) in both forms, and lets it read ours.
import { spawnSync } from 'node:child_process';
import { decodeProtobuf, openEnvelope } from '../../../daemon/api/protobuf/decode.ts';
import { encodeObject, protobufSchemaName } from '../../../daemon/api/protobuf/envelope.ts';
import { decodeObject } from '../../../daemon/apimachinery/codec/decode.ts';
import { optionsOf } from '../program.ts';

interface Line {
  readonly apiVersion: string;
  readonly kind: string;
  readonly protobuf: string;
  readonly json: object;
}

/** Not served, and the only kind whose status may be none. */
const unlike = 'ResourcePoolStatusRequest';

const { seed, objects } = optionsOf('client-go-objects');

function go(args: readonly string[], input: string): string {
  const { status, stdout } = spawnSync('go', ['run', './random', ...args], {
    env: { GO111MODULE: 'off', GOPATH: '/usr/share/gocode', ...process.env },
    cwd: import.meta.dirname,
    input,
    stdio: ['pipe', 'pipe', 'inherit'],
    maxBuffer: 1 << 30,
  });
  if (status !== 0) process.exitCode = 1;
  return stdout.toString();
}

/** Whether both are the same; Go leaves some empty texts out of JSON that it writes to the wire. */
function same(json: unknown, protobuf: unknown): boolean {
  if (typeof json !== 'object' || json === null || typeof protobuf !== 'object' || protobuf === null)
    return json === protobuf || (json === undefined && protobuf === '');
  const [left, right] = [json as Record<string, unknown>, protobuf as Record<string, unknown>];
  return [...Object.keys(left), ...Object.keys(right)].every((key) => same(left[key], right[key]));
}

const lines = go(['emit', `${seed}`, `${objects}`], '')
  .trimEnd()
  .split('\n');
const ours: string[] = [];
for (const text of lines) {
  const line = JSON.parse(text) as Line;
  const { apiVersion, kind } = line;
  const definition = protobufSchemaName(apiVersion, kind);
  if (definition === undefined || kind === unlike) continue;
  const message = decodeProtobuf(definition, openEnvelope(Buffer.from(line.protobuf, 'base64')).raw);
  const fromProtobuf = decodeObject(definition, { ...message, apiVersion, kind }).object;
  const fromJson = decodeObject<object>(definition, line.json).object;
  if (!same(fromJson, fromProtobuf)) {
    process.exitCode = 1;
    console.log(`${apiVersion} ${kind}: ${JSON.stringify(fromJson)}\n  over protobuf: ${JSON.stringify(fromProtobuf)}`);
  }
  ours.push(JSON.stringify({ ...line, protobuf: encodeObject({ ...fromJson, apiVersion, kind }).toString('base64') }));
}
process.stdout.write(go(['check'], ours.join('\n')));
console.log(`${ours.length} objects`);
