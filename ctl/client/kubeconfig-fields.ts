import { dirname, resolve } from 'node:path';
import type { KubeconfigEntry } from '../../daemon/client/kubeconfig.ts';

/** Reads the fields of one map in a kubeconfig. Errors name the file and the line, but no value, which may be a secret. */
export class KubeconfigFields {
  readonly #values: Readonly<Record<string, unknown>>;
  readonly #file: KubeconfigEntry['file'];
  readonly #at: string;

  static of({ fields, file, at, kind }: KubeconfigEntry): KubeconfigFields {
    return new KubeconfigFields(fields, file, `${at}.${kind}`);
  }

  private constructor(values: unknown, file: KubeconfigEntry['file'], at: string) {
    if (typeof values !== 'object' || Array.isArray(values)) throw file.invalid(at, `${at} must be a map`);
    this.#values = { ...values };
    this.#file = file;
    this.#at = at;
  }

  invalid(name: string, rule: string): Error {
    return this.#file.invalid(`${this.#at}.${name}`, `${name} ${rule}`);
  }

  names(): string[] {
    return Object.keys(this.#values);
  }

  /** kubectl writes `null` or `""` for some fields that are not set. */
  value(name: string): unknown {
    const value = this.#values[name];
    return value === null || value === '' ? undefined : value;
  }

  text(name: string): string | undefined {
    const value = this.value(name);
    if (value === undefined || typeof value === 'string') return value;
    throw this.invalid(name, 'must be a string: put it in quotes');
  }

  /** kubectl reads YAML 1.1, in which `yes` and `on` are true. */
  flag(name: string): boolean {
    const word = String(this.value(name) ?? false);
    if (/^(false|no?|off)$/i.test(word)) return false;
    if (/^(true|y|yes|on)$/i.test(word)) return true;
    throw this.invalid(name, 'must be true or false');
  }

  /** A relative path starts at the kubeconfig that has it. */
  path(name: string): string | undefined {
    const path = this.text(name);
    return path && resolve(dirname(this.#file.path), path);
  }

  texts(name: string): string[] {
    const items = this.#list(name);
    if (items.every((item) => typeof item === 'string')) return items;
    throw this.invalid(name, 'must be a list of strings: put each in quotes');
  }

  map(name: string): KubeconfigFields | undefined {
    const value = this.value(name);
    return value === undefined ? undefined : new KubeconfigFields(value, this.#file, `${this.#at}.${name}`);
  }

  maps(name: string): KubeconfigFields[] {
    return this.#list(name).map(
      (item, index) => new KubeconfigFields(item, this.#file, `${this.#at}.${name}[${index}]`),
    );
  }

  #list(name: string): unknown[] {
    const value = this.value(name) ?? [];
    if (Array.isArray(value)) return value;
    throw this.invalid(name, 'must be a list');
  }
}
