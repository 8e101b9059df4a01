import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { parseProto } from './proto-files.ts';
import { type Paths, resourcesOf } from './resources.ts';
import { type Schema, schemaFacts } from './schemas.ts';

/** How deep fields and subresources are in the file. */
const lineDepth = 4;

/** JSON with sorted keys, and one line for each field, subresource and list. */
export function formatFacts(value: unknown, depth = 0): string {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return JSON.stringify(value);
  const members = Object.entries(value)
    .filter(([, member]) => member !== undefined)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, member]) => `${JSON.stringify(key)}: ${formatFacts(member, depth + 1)}`);
  if (depth >= lineDepth) return `{${members.join(', ')}}`;
  const newLine = `\n${'  '.repeat(depth)}`;
  return `{${members.map((member) => `${newLine}  ${member}`).join(',')}${newLine}}`;
}

/** `tree`: the source of Kubernetes. */
export function readSwagger(tree: string): { definitions: Record<string, Schema>; paths: Paths } {
  const file = join(tree, 'api/openapi-spec/swagger.json');
  try {
    const { definitions, paths } = JSON.parse(readFileSync(file, 'utf8').trim());
    if (!definitions || !paths) throw new Error('it is not an OpenAPI v2 document');
    return { definitions, paths };
  } catch (cause) {
    throw new Error(`cannot read ${file}: ${errorMessage(cause)}`, { cause });
  }
}

/** Returns the text of kubernetes-api.json, from the OpenAPI document and the proto files of a Kubernetes source tree. */
export function generateApiFacts(tree: string, version: string): string {
  if (!/^v\d+\.\d+$/.test(version)) throw new Error(`the version must be like v1.37, not "${version}"`);
  const { definitions, paths } = readSwagger(tree);
  const directory = join(tree, 'staging/src/k8s.io');
  const messages = new Map(
    readdirSync(directory, { recursive: true, encoding: 'utf8' })
      .filter((name) => basename(name) === 'generated.proto')
      .map((name) => join(directory, name))
      .flatMap((file) => [...parseProto(file, readFileSync(file, 'utf8'))]),
  );
  const schemas = Object.entries(definitions).map(([name, schema]) => [name, schemaFacts(name, schema, messages)]);
  return `${formatFacts({ definitions: Object.fromEntries(schemas), resources: resourcesOf(paths), version })}\n`;
}
