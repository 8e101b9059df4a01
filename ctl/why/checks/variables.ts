import type { Container, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { secrets, services } from '../../../daemon/apimachinery/types/resources.ts';
import { type Finding, warning } from '../explanation.ts';
import type { Walk } from '../walk.ts';
import { changeTemplate } from './pod-owner.ts';

const found = { ...warning, id: 'SuspectVariable' } as const;

function trailingNewlines(pod: Pod, { env = [], envFrom = [] }: Container, { facts }: Walk): Finding[] {
  const sources: { name?: string; key?: string }[] = [
    ...env.flatMap(({ valueFrom }) => valueFrom?.secretKeyRef ?? []),
    ...envFrom.flatMap(({ secretRef }) => secretRef ?? []),
  ];
  return sources.flatMap(({ name = '', key: used }) =>
    Object.entries(facts.get(secrets, pod.metadata.namespace, name, { quiet: true })?.data ?? {})
      .filter(([key, value]) => key === (used ?? key) && /^[^\n]+\n$/.test(Buffer.from(value, 'base64').toString()))
      .map(([key]) => ({
        ...found,
        summary: `key ${key} of Secret ${name} ends with a newline, which becomes part of the variable`,
        next: 'store it without the newline: encode it with echo -n, or use stringData',
      })),
  );
}

function containersAsHosts(pod: Pod, container: Container, walk: Walk): Finding[] {
  return (container.env ?? []).flatMap(({ name, value = '' }) => {
    const host = value.split(':')[0] ?? '';
    const isSibling = host !== container.name && pod.spec.containers.some((one) => one.name === host);
    if (!isSibling || !/HOST|ADDR|SERVER/.test(name)) return [];
    if (walk.facts.get(services, pod.metadata.namespace, host, { quiet: true }) !== null) return [];
    const summary = `variable ${name} names ${host}, which is a container of the same pod, not a host name`;
    return { ...found, summary, ...changeTemplate(pod, walk, `write localhost instead of ${host}`) };
  });
}

/** For a container that crashes: likely mistakes that its log seldom names. */
export const checkVariables = (pod: Pod, container: Container, walk: Walk): Finding[] => [
  ...trailingNewlines(pod, container, walk),
  ...containersAsHosts(pod, container, walk),
];
