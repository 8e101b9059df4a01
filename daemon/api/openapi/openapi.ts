import { createHash } from 'node:crypto';
import { readDescriptions } from './descriptions.ts';
import { documentToProtobuf } from './document-protobuf.ts';
import { discoveryOperations, type Operation, operationsOf } from './operations.ts';
import { pathItems } from './path-items.ts';
import { allSchemas, type Json, type SchemaSet } from './schemas.ts';
import { builtinKinds, groupVersionPath, type ServedKind } from './served-kinds.ts';

/** Content types of `/openapi/v2`: clients ask for the one with `@`, and are told the one without. */
export const openApiV2Protobuf = 'application/com.github.proto-openapi.spec.v2.v1.0+protobuf';
export const openApiV2ProtobufAsked = 'application/com.github.proto-openapi.spec.v2@v1.0+protobuf';

export interface OpenApiDocument {
  readonly body: Buffer;
  /** Quoted, as the header has it. */
  readonly etag: string;
}

/** What custom resources add: kinds, and the schemas that their `definition` and lists name, in each flavour. */
export interface CustomGroupVersion {
  readonly kinds: readonly ServedKind[];
  readonly schemas: (flavour: 'v2' | 'v3') => ReadonlyMap<string, Json>;
  /** Changes whenever the kinds or their schemas do, and builds no schema. */
  readonly digest: () => string;
}

/** What another server says of a group version that it serves behind this one. */
export interface ForeignDocuments {
  /** Where it had the newer form; changes with what it says. */
  readonly url: string;
  readonly v3: Buffer;
  readonly v2: { readonly paths: Json; readonly definitions: Json };
}

const discovery = discoveryOperations(builtinKinds);
/** The newer documents are named as the paths that they tell of. */
const documentOf = ({ path }: Operation): string => path.slice(1, -1);
const securityText = 'Bearer Token authentication';

/** Of what is kept by group version, the part that a document shows: all for `v2`, one for `apis/<group>/<version>`. */
function shownIn<T>(document: string, byGroupVersion: ReadonlyMap<string, T>): T[] {
  const keys = document === 'v2' ? [...byGroupVersion.keys()].sort() : [document.replace(/^apis\//, '')];
  return keys.flatMap((key) => byGroupVersion.get(key) ?? []);
}

/**
 * The OpenAPI documents of the API. Each is made when it is asked for and removed when memory is wanted elsewhere: an
 * idle daemon holds none.
 */
export class OpenApi {
  readonly #version: string;
  readonly #custom = new Map<string, CustomGroupVersion>();
  readonly #foreign = new Map<string, ForeignDocuments>();
  readonly #documents = new Map<string, WeakRef<Buffer>>();
  readonly #hashes = new Map<string, string>();
  #index: OpenApiDocument | undefined;

  /** Such as `v1.36.0`. */
  constructor(version: string) {
    this.#version = version;
  }

  /** Publishes, replaces or (undefined) withdraws the custom resources of a group version: `example.com/v1`. */
  setCustom(groupVersion: string, custom: CustomGroupVersion | undefined): void {
    if (custom === undefined) this.#custom.delete(groupVersion);
    else this.#custom.set(groupVersion, custom);
    this.#forget(groupVersion);
  }

  /** Publishes, replaces or (undefined) withdraws what an extension server says of its group version. */
  setForeign(groupVersion: string, documents: ForeignDocuments | undefined): void {
    if (this.#foreign.get(groupVersion) === documents) return;
    if (documents === undefined) this.#foreign.delete(groupVersion);
    else this.#foreign.set(groupVersion, documents);
    this.#forget(groupVersion);
  }

  /** Evicts the documents that show a group version. */
  #forget(groupVersion: string): void {
    for (const name of ['v2/json', 'v2/protobuf', `apis/${groupVersion}`]) this.#documents.delete(name);
    for (const name of ['v2', `apis/${groupVersion}`]) this.#hashes.delete(name);
    this.#index = undefined;
  }

  #kinds(): readonly ServedKind[] {
    return [...builtinKinds, ...[...this.#custom.values()].flatMap(({ kinds }) => kinds)];
  }

  #document(name: string, make: () => Buffer): Buffer {
    const kept = this.#documents.get(name)?.deref();
    if (kept !== undefined) return kept;
    const made = make();
    this.#documents.set(name, new WeakRef(made));
    return made;
  }

  /** Follows from what the document is made of, so that it is known without making it. */
  #hash(name: string): string {
    let hash = this.#hashes.get(name);
    if (hash === undefined) {
      hash = this.#makeHash(name);
      this.#hashes.set(name, hash);
    }
    return hash;
  }

  #makeHash(name: string): string {
    const custom = shownIn(name, this.#custom).map(({ digest }) => digest());
    const foreign = shownIn(name, this.#foreign).map(({ url }) => url);
    const text = [this.#version, name, ...custom, ...foreign].join('\n');
    return createHash('sha512').update(text).digest('hex').toUpperCase();
  }

  #make(name: string, operations: readonly Operation[]): { paths: Json; schemas: Json } {
    const flavour = name === 'v2' ? 'v2' : 'v3';
    const set: SchemaSet = { flavour, descriptions: readDescriptions(), wanted: new Set() };
    const paths = pathItems(operations, set);
    const custom = new Map(shownIn(name, this.#custom).flatMap(({ schemas }) => [...schemas(flavour)]));
    return { paths, schemas: allSchemas(set, custom) };
  }

  #v2Object(): Json {
    const { paths, schemas } = this.#make('v2', [...discovery, ...this.#kinds().flatMap(operationsOf)]);
    const foreign = [...this.#foreign.values()].map(({ v2 }) => v2);
    return {
      swagger: '2.0',
      info: { title: 'Kubernetes', version: this.#version },
      paths: Object.assign({}, ...foreign.map((one) => one.paths), paths) as Json,
      // Definitions that all share are this server's.
      definitions: Object.assign({}, ...foreign.map((one) => one.definitions), schemas) as Json,
      securityDefinitions: {
        BearerToken: { type: 'apiKey', name: 'authorization', in: 'header', description: securityText },
      },
      security: [{ BearerToken: [] }],
    };
  }

  /** `/openapi/v2`. */
  v2(form: 'json' | 'protobuf'): OpenApiDocument {
    const make = () => {
      const document = this.#v2Object();
      return form === 'json' ? Buffer.from(JSON.stringify(document)) : documentToProtobuf(document);
    };
    return { body: this.#document(`v2/${form}`, make), etag: `"${this.#hash('v2')}"` };
  }

  /** `/openapi/v3`: where the document of each group version is. */
  v3Index(): OpenApiDocument {
    this.#index ??= this.#makeIndex();
    return this.#index;
  }

  #makeIndex(): OpenApiDocument {
    const foreign = [...this.#foreign.keys()].map((groupVersion) => `apis/${groupVersion}`);
    const names = [
      ...new Set([...this.#kinds().map(groupVersionPath), ...discovery.map(documentOf), ...foreign]),
    ].sort();
    const paths = Object.fromEntries(
      names.map((name) => [name, { serverRelativeURL: `/openapi/v3/${name}?hash=${this.#hash(name)}` }]),
    );
    const body = Buffer.from(JSON.stringify({ paths }));
    return { body, etag: `"${createHash('sha512').update(body).digest('hex').toUpperCase()}"` };
  }

  /** `/openapi/v3/<name>`, such as `api/v1` or `apis/apps/v1`; undefined when there is no such group version. */
  v3(name: string): OpenApiDocument | undefined {
    const foreign = this.#foreign.get(name.replace(/^apis\//, ''));
    if (foreign !== undefined) return { body: foreign.v3, etag: `"${this.#hash(name)}"` };
    const kinds = this.#kinds().filter((kind) => groupVersionPath(kind) === name);
    const own = discovery.filter((operation) => documentOf(operation) === name);
    if (kinds.length + own.length === 0) return undefined;
    const make = () => {
      const { paths, schemas } = this.#make(name, [...own, ...kinds.flatMap(operationsOf)]);
      const securitySchemes = {
        BearerToken: { type: 'apiKey', name: 'authorization', in: 'header', description: securityText },
      };
      const isCustom = own.length === 0;
      const info = isCustom
        ? { title: 'Kubernetes CRD Swagger', version: 'v0.1.0' }
        : { title: 'Kubernetes', version: this.#version };
      return Buffer.from(
        JSON.stringify({
          openapi: '3.0.0',
          info,
          paths,
          components: isCustom ? { schemas } : { schemas, securitySchemes },
        }),
      );
    };
    return { body: this.#document(name, make), etag: `"${this.#hash(name)}"` };
  }
}
