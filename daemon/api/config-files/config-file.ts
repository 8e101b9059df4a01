import { lineOfField } from '../../apimachinery/source-lines.ts';
import { InputError } from '../../apimachinery/text-file.ts';
import { type Dialect, readSingleMap } from '../../apimachinery/yaml-reader.ts';
import { checkShape, FieldError, oneOf, type Shape } from './shape.ts';

/** One of kube-apiserver's kinds of configuration. */
export interface ConfigKind {
  readonly kind: string;
  readonly apiVersions: readonly string[];
  readonly fields: { readonly [field: string]: Shape };
}

export const apiServerConfigVersions = ['v1', 'v1beta1', 'v1alpha1'].map(
  (version) => `apiserver.config.k8s.io/${version}`,
);

/** Returns `document` if it is of this kind. A misspelt field is an error: it could be a restriction. */
export function checkKind<T>(document: unknown, { kind, apiVersions, fields }: ConfigKind, field = ''): T {
  const prefix = field === '' ? '' : `${field}.`;
  const type = (document ?? {}) as { apiVersion?: string; kind?: string };
  oneOf(type.kind, [kind], `${prefix}kind`);
  oneOf(type.apiVersion, apiVersions, `${prefix}apiVersion`);
  checkShape(document, { ...fields, apiVersion: 'string', kind: 'string' }, field, (path) => {
    throw new FieldError(path, 'unknown field');
  });
  return document as T;
}

/** Parses the YAML or JSON `text` and returns what `read` makes of it. Every error is an InputError that names file, line and field. */
export function parseConfigFile<T>(
  text: string,
  file: string,
  read: (document: unknown) => T,
  dialect: Dialect = 'kubernetes',
): T {
  try {
    return read(readSingleMap(text, file, dialect));
  } catch (error) {
    throw error instanceof FieldError ? new InputError(file, lineOfField(text, error.field), error.message) : error;
  }
}
