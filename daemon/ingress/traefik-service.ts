/** Traefik reads how to reach a backend from the annotations of its Service. */

import { traefikAdvice, traefikAnnotationsOf } from '../apimachinery/balsa/traefik-annotations.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import type { Service } from '../apimachinery/types/core-v1.ts';
import { InvalidValue } from '../haproxy/routing.ts';
import { own } from '../lib/own-keys.ts';
import { type Annotations, parseSetting, type Settings } from './annotations.ts';

/** The annotation of ingress-nginx that means the same, and its values where they differ. An empty value is the default. */
const equivalents: Readonly<Record<string, { name: keyof Settings; values?: Readonly<Record<string, string>> }>> = {
  'service.serversscheme': { name: 'backend-protocol', values: { http: 'HTTP', https: 'HTTPS', h2c: 'GRPC' } },
  'service.sticky.cookie': { name: 'affinity', values: { true: 'cookie', false: '' } },
  'service.sticky.cookie.name': { name: 'session-cookie-name' },
  'service.sticky.cookie.path': { name: 'session-cookie-path' },
  'service.sticky.cookie.domain': { name: 'session-cookie-domain' },
  'service.sticky.cookie.maxage': { name: 'session-cookie-max-age' },
  'service.sticky.cookie.secure': { name: 'session-cookie-secure' },
  'service.sticky.cookie.samesite': { name: 'session-cookie-samesite' },
};

export function traefikAnnotations(
  service: Service | undefined,
): Pick<Annotations, 'settings' | 'warnings' | 'closed'> {
  const settings: Record<string, unknown> = {};
  const warnings: { reason: string; message: string }[] = [];
  let closed = false;
  if (service === undefined) return { settings, warnings, closed };
  for (const { key, name: written, value: text, isHonoured } of traefikAnnotationsOf('Service', service)) {
    const warn = (reason: string, why: string): number =>
      warnings.push({ reason, message: `annotation ${key} of service ${keyOf(service)} ${why}. ${traefikAdvice}` });
    const { name, values } = own(equivalents, written) ?? {};
    const value = values === undefined ? text : (own(values, text.toLowerCase()) ?? '');
    if (written === 'service.middlewares') {
      closed = true;
      warn('RouteClosed', 'is not supported. It may guard access, so the path answers 403 until it is removed');
    } else if (!isHonoured) warn('UnsupportedAnnotation', 'is not supported. It is ignored');
    // A maximum age of 0 means none.
    else if (name !== undefined && value !== '' && value !== '0')
      try {
        settings[name] = parseSetting(name, value);
      } catch (error) {
        if (!(error instanceof InvalidValue)) throw error;
        warn('InvalidAnnotation', `is invalid: ${error.message.slice(0, 400)}. It is ignored`);
      }
  }
  return { settings, warnings, closed };
}
