import { unlessOptional } from '../../apimachinery/api-error.ts';
import type { ConfigMap, Container, EnvVarSource, Pod, Secret, Service } from '../../apimachinery/types/core-v1.ts';
import { own } from '../../lib/own-keys.ts';
import { diagnosed, ifObjectMissing, missingKey } from '../diagnosis/diagnosed-error.ts';
import { type DownwardFacts, fieldValue, resourceValue } from './downward.ts';
import { type EnvFileReader, envFileReader } from './env-file.ts';
import { pointerBytes } from './exec-limits.ts';
import { checkExpandedLength, expand } from './expansion.ts';
import { serviceEnvironment } from './service-environment.ts';

/** ConfigMaps and Secrets, from wherever they are kept. A missing one rejects with a NotFound ApiError. */
export interface ConfigSource {
  configMap(namespace: string, name: string): Promise<ConfigMap>;
  secret(namespace: string, name: string): Promise<Secret>;
}

export const decodeSecret = (value: string): Buffer => Buffer.from(value, 'base64');

interface Sources {
  readonly pod: Pod;
  readonly container: Container;
  readonly facts: DownwardFacts;
  readonly config: ConfigSource;
  /** Where a volume of the pod is on the host. */
  readonly volumePath: (volume: string) => string | undefined;
}

/** Undefined: the reference is optional and not there, so the variable is not set. */
async function referencedValue(
  from: EnvVarSource,
  field: string,
  sources: Sources,
  readEnvFile: EnvFileReader,
): Promise<string | undefined> {
  const { pod, container, facts, config } = sources;
  const namespace = pod.metadata?.namespace ?? '';
  if (from.fieldRef !== undefined) return fieldValue(pod, from.fieldRef.fieldPath, facts);
  if (from.resourceFieldRef !== undefined) return resourceValue(pod, from.resourceFieldRef, facts, container);
  if (from.configMapKeyRef !== undefined) {
    const { name = '', key, optional } = from.configMapKeyRef;
    const map = await unlessOptional(optional, config.configMap(namespace, name)).catch(
      ifObjectMissing('ConfigMap', name, `${field}.configMapKeyRef.name`),
    );
    const value = own(map?.data, key);
    if (value === undefined && optional !== true)
      throw diagnosed(
        new Error(`couldn't find key ${key} in ConfigMap ${namespace}/${name}`),
        missingKey('ConfigMap', name, key, `${field}.configMapKeyRef.key`),
      );
    return value;
  }
  if (from.secretKeyRef !== undefined) {
    const { name = '', key, optional } = from.secretKeyRef;
    const secret = await unlessOptional(optional, config.secret(namespace, name)).catch(
      ifObjectMissing('Secret', name, `${field}.secretKeyRef.name`),
    );
    const value = own(secret?.data, key);
    if (value === undefined && optional !== true)
      throw diagnosed(
        new Error(`couldn't find key ${key} in Secret ${namespace}/${name}`),
        missingKey('Secret', name, key, `${field}.secretKeyRef.key`),
      );
    return value === undefined ? undefined : decodeSecret(value).toString();
  }
  if (from.fileKeyRef !== undefined) return readEnvFile(from.fileKeyRef);
  return undefined;
}

async function addEnvFrom(
  set: (name: string, value: string) => void,
  { container, pod, config }: Sources,
): Promise<void> {
  const namespace = pod.metadata?.namespace ?? '';
  for (const [index, { prefix = '', configMapRef, secretRef }] of (container.envFrom ?? []).entries()) {
    if (configMapRef !== undefined) {
      const map = await unlessOptional(
        configMapRef.optional,
        config.configMap(namespace, configMapRef.name ?? ''),
      ).catch(ifObjectMissing('ConfigMap', configMapRef.name ?? '', `envFrom[${index}].configMapRef.name`));
      for (const [key, value] of Object.entries(map?.data ?? {})) set(prefix + key, value);
    } else if (secretRef !== undefined) {
      const secret = await unlessOptional(secretRef.optional, config.secret(namespace, secretRef.name ?? '')).catch(
        ifObjectMissing('Secret', secretRef.name ?? '', `envFrom[${index}].secretRef.name`),
      );
      for (const [key, value] of Object.entries(secret?.data ?? {})) set(prefix + key, decodeSecret(value).toString());
    }
  }
}

/**
 * The environment of a container: `env` beats `envFrom`, which beats the variables of Services. Rejects with the message
 * that the container's CreateContainerConfigError carries.
 */
export async function containerEnvironment(
  sources: Sources & { readonly services: readonly Service[] },
): Promise<Map<string, string>> {
  const services = serviceEnvironment(sources.pod, sources.services);
  const own = new Map<string, string>();
  let length = 0;
  const set = (name: string, value: string): void => {
    length += name.length + value.length + pointerBytes;
    checkExpandedLength(length);
    own.set(name, value);
  };
  await addEnvFrom(set, sources);
  const readEnvFile = envFileReader(sources.volumePath);
  const known = (name: string): string | undefined => own.get(name) ?? services.get(name);
  for (const [index, { name, value, valueFrom }] of (sources.container.env ?? []).entries()) {
    if (valueFrom === undefined) set(name, expand(value ?? '', known));
    else {
      const found = await referencedValue(valueFrom, `env[${index}].valueFrom`, sources, readEnvFile);
      if (found !== undefined) set(name, found);
    }
  }
  for (const [name, value] of services) if (!own.has(name)) own.set(name, value);
  return own;
}
