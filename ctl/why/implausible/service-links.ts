// A Service named `budget` gives the pods beside it the variable BUDGET_PORT=tcp://10.96.0.5:5006. A program that reads a
// variable of that name expects a number. The value is in no spec, and it even replaces the default of the image.
import { statusesOf } from '../../../daemon/apimachinery/pod-containers.ts';
import { services } from '../../../daemon/apimachinery/types/resources.ts';
import { serviceEnvironment } from '../../../daemon/kubelet/container/service-environment.ts';
import { topOwner } from '../checks/pod-owner.ts';
import { quotes } from '../settings/log-errors.ts';
import { knowsVariables } from '../settings/settings.ts';
import { type Doubts, type Inspected, type Inspection, logged } from './doubt.ts';
import { programOf } from './program.ts';

interface Link {
  readonly service: string;
  readonly variable: string;
  readonly value: string;
}

/** The variables that the container has from Services, and does not set itself. */
export function serviceLinksOf({ pod, container, settings, walk: { facts } }: Inspected): Link[] {
  const { state, lastState } = statusesOf(pod).find(({ name }) => name === container.name) ?? {};
  const startedAt = (state?.running ?? state?.terminated ?? lastState?.terminated)?.startedAt;
  return (facts.list(services, { namespace: pod.metadata.namespace, quiet: true }) ?? [])
    .filter(({ metadata }) => !startedAt || (metadata.creationTimestamp ?? '') <= startedAt)
    .flatMap((service) =>
      [...serviceEnvironment(pod, [service])].map(([variable, value]) => ({
        service: service.metadata.name ?? '',
        variable,
        value,
      })),
    )
    .filter(({ variable }) => !settings.some(({ type, name }) => type === 'variable' && name === variable));
}

const saysPort = /(?<![A-Za-z])[Pp]ort(?![a-z])|[a-z]Port\b|(?<![A-Z])PORT\b|\btcp:\/\//;
const saysMalformed = /invalid|\bbad|pars|colons|number|numeric|\bint(eger)?\b|NaN|range|convert|must be/i;

/** Whether the container's program may go by the Service's name, and so begin its variables with it. */
function isNamesake({ service }: Link, { pod, container, walk }: Inspected): boolean {
  const names = [container.name, programOf(container.image), topOwner(pod, walk.facts).metadata?.name ?? ''];
  return names.some((name) => `-${name}-`.includes(`-${service}-`));
}

export const serviceLinks: Inspection = (inspected) => {
  const { pod, container, settings, complaints, suspicion, walk } = inspected;
  const malformed = complaints.filter((line) => saysPort.test(line) && saysMalformed.test(line));
  if (suspicion === undefined || malformed.length === 0 || !knowsVariables(pod, container, walk.facts)) return [];
  const links = serviceLinksOf(inspected).filter(
    ({ variable, value }) => /_PORT$/.test(variable) && /:\/\//.test(value),
  );
  // A line that quotes the value has a rule of its own, in output/settings.ts.
  if (links.some(({ value }) => malformed.some((line) => line.includes(value)))) return [];

  const hasOwnSuspect = settings.some(
    ({ type, name, text }) => type === 'variable' && /PORT$/.test(name) && /\D/.test(text),
  );
  const isNamed = ({ variable }: Link): boolean =>
    malformed.some((line) => quotes(line.toUpperCase().replace(/(?<=\w)[. -]PORT/g, '_PORT'), variable)) ||
    settings.some(({ type, text, written = text }) => type !== 'variable' && quotes(written, variable));
  const named = links.filter(isNamed);
  const likely = named.length > 0 || hasOwnSuspect ? named : links.filter((link) => isNamesake(link, inspected));
  return (likely.length > 0 ? likely : links).flatMap(
    ({ service, variable, value }): Doubts => ({
      weight: likely.length > 0 ? 'likely' : 'possible',
      id: 'SuspectVariable',
      summary: `Service ${service} gives container ${container.name} the variable ${variable}=${value}, which is no port number`,
      evidence: [logged(malformed[0])],
      next: `if the program reads ${variable}, set enableServiceLinks to false, or set ${variable} yourself`,
    }),
  );
};
