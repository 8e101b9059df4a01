/** Which of Traefik's annotations the built-in proxy honours, on an Ingress and on a Service. */
import { own } from '../../lib/own-keys.ts';
import type { KubernetesObject } from '../resource.ts';
import { useTraefikCommand } from './traefik.ts';

export const traefikPrefix = 'traefik.ingress.kubernetes.io/';

export const traefikAdvice = `To have Traefik itself serve Ingresses: ${useTraefikCommand}`;

/** The entry points that k3s gives Traefik, for HTTP and HTTPS. */
export const entryPoints = ['web', 'websecure'] as const;
export type EntryPoint = (typeof entryPoints)[number];

const anyValue = /^/;
const trueOrFalse = /^(true|false)$/i;

/** The honoured values, by kind and by the name without the prefix. */
const honoured: Readonly<Record<'Ingress' | 'Service', Readonly<Record<string, RegExp>>>> = {
  Ingress: {
    'router.entrypoints': /^web(secure)?(\s*,\s*web(secure)?)*$/,
    'router.tls': trueOrFalse,
    'router.pathmatcher': /^Path(Prefix|Regexp)?$/,
  },
  Service: {
    'service.serversscheme': /^(https?|h2c)$/i,
    'service.sticky.cookie': trueOrFalse,
    'service.sticky.cookie.name': anyValue,
    'service.sticky.cookie.path': anyValue,
    'service.sticky.cookie.domain': anyValue,
    'service.sticky.cookie.maxage': anyValue,
    'service.sticky.cookie.secure': anyValue,
    'service.sticky.cookie.samesite': anyValue,
    'service.sticky.cookie.httponly': /^true$/i,
    'service.passhostheader': /^true$/i,
    'service.nativelb': /^false$/i,
  },
};

export interface TraefikAnnotation {
  readonly key: string;
  /** Without the prefix and in lower case, as Traefik ignores case. */
  readonly name: string;
  readonly value: string;
  readonly isHonoured: boolean;
}

/** Leaves out empty annotations, which charts use to turn one off. */
export function traefikAnnotationsOf(kind: keyof typeof honoured, { metadata }: KubernetesObject): TraefikAnnotation[] {
  return Object.entries(metadata?.annotations ?? {}).flatMap(([key, text]) => {
    const value = text.trim();
    if (!key.startsWith(traefikPrefix) || value === '') return [];
    const name = key.slice(traefikPrefix.length).toLowerCase();
    return { key, name, value, isHonoured: own(honoured[kind], name)?.test(value) === true };
  });
}
