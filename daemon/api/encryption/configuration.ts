import type { Resource } from '../../apimachinery/resource.ts';
import { aesCbc, aesGcm, identityTransformer, Keyring, type Transformer } from '../../store/encryption/transformer.ts';
import { parseConfigFile } from '../config-files/config-file.ts';
import { FieldError } from '../config-files/shape.ts';

interface Keys {
  readonly keys?: readonly { readonly name: string; readonly secret: string }[];
}

interface Provider {
  readonly aesgcm?: Keys;
  readonly aescbc?: Keys;
  readonly identity?: object;
}

interface Configuration {
  readonly apiVersion?: string;
  readonly kind?: string;
  readonly resources?: readonly { readonly resources: readonly string[]; readonly providers: readonly Provider[] }[];
}

/** The keyring of a resource; undefined: it is stored as it is. */
export type KeyringFor = (resource: Pick<Resource, 'group' | 'resource'>) => Keyring | undefined;

/** Reads an `EncryptionConfiguration` of apiserver.config.k8s.io/v1: providers aesgcm, aescbc and identity. */
export function parseEncryptionConfiguration(text: string, file = 'the encryption configuration'): KeyringFor {
  // Plain YAML: a key's name is stored with all that it encrypts, and `y` must stay that name.
  return parseConfigFile(text, file, (document) => keyringsOf(document as Configuration | undefined), 'plain');
}

/** Returns a list that has entries, none of them empty. */
function required<T>(list: readonly T[] | undefined, field: string): readonly T[] {
  if (!Array.isArray(list ?? [])) throw new FieldError(field, 'must be a list');
  if (!list?.length) throw new FieldError(field, 'Required value');
  const empty = list.indexOf(null as T);
  if (empty !== -1) throw new FieldError(`${field}[${empty}]`, 'Required value');
  return list;
}

function keyringsOf(configuration: Configuration | undefined): KeyringFor {
  const isKnown = configuration?.apiVersion === 'apiserver.config.k8s.io/v1';
  if (!isKnown || configuration.kind !== 'EncryptionConfiguration') {
    throw new FieldError(
      isKnown ? 'kind' : 'apiVersion',
      'expected kind EncryptionConfiguration of apiserver.config.k8s.io/v1',
    );
  }
  // An empty list is allowed; a missing one is more likely misspelt, and would turn encryption off.
  const listed = configuration.resources?.length === 0 ? [] : required(configuration.resources, 'resources');
  const sets = listed.map(({ resources, providers }, index) => {
    const [first, ...others] = required(providers, `resources[${index}].providers`).flatMap((provider, at) =>
      transformersOf(provider, `resources[${index}].providers[${at}]`),
    );
    return {
      resources: required(resources, `resources[${index}].resources`),
      keyring: new Keyring([first!, ...others]),
    };
  });
  // The first set that names a resource counts, as in Kubernetes.
  return ({ group, resource }) =>
    sets.find(({ resources }) =>
      resources.some((name) => name === '*.*' || name === `*.${group}` || name === qualified(group, resource)),
    )?.keyring;
}

const qualified = (group: string, resource: string): string => (group === '' ? resource : `${resource}.${group}`);

function transformersOf(provider: Provider, field: string): Transformer[] {
  const read = (
    keys: Keys | null,
    make: (name: string, secret: Buffer) => Transformer,
    sizes: readonly number[],
    at: string,
  ) => {
    return required(keys?.keys, `${at}.keys`).map(({ name, secret }, index) => {
      const bytes = Buffer.from(String(secret ?? ''), 'base64');
      if (!sizes.includes(bytes.length)) {
        throw new FieldError(
          `${at}.keys[${index}].secret`,
          `Invalid value: "REDACTED": secret is not of the expected length, got ${bytes.length}, expected one of [${sizes.join(' ')}]`,
        );
      }
      return make(name, bytes);
    });
  };
  if (provider.aesgcm !== undefined) return read(provider.aesgcm, aesGcm, [16, 24, 32], `${field}.aesgcm`);
  if (provider.aescbc !== undefined) return read(provider.aescbc, aesCbc, [16, 24, 32], `${field}.aescbc`);
  if (provider.identity !== undefined) return [identityTransformer];
  throw new FieldError(field, 'provider does not contain any of the expected providers: aesgcm, aescbc, identity');
}
