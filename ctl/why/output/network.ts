import { containersOf } from '../../../daemon/apimachinery/pod-containers.ts';
import { services } from '../../../daemon/apimachinery/types/resources.ts';
import { checkServicePolicies } from '../checks/network-policy.ts';
import { changeTemplate } from '../checks/pod-owner.ts';
import { checkPredecessor } from '../checks/predecessor.ts';
import { declaredPorts } from '../checks/probe-spec.ts';
import { selects } from '../checks/selector.ts';
import { didYouMean, namesOf, namespacesWith } from '../near-miss.ts';
import { connectionFailure } from '../settings/log-errors.ts';
import { commandFor, some } from '../words.ts';
import type { Rule } from './rule.ts';

/** How BusyBox, curl, nginx, libpq, MySQL, Node.js, Java, PHP and Go report a name that does not resolve. */
const unresolvedName =
  /(?:bad address|resolve host:|host not found in upstream|translate host name|Unknown (?:MySQL )?server host|ENOTFOUND|EAI_AGAIN|UnknownHostException:|getaddrinfo for|lookup(?=.*no such host)) ["']?([a-z][a-z\d.-]*)(?![\w.-]|:\/)/;

export const unresolved: Rule = ({ pod, line }, walk) => {
  const [, host = ''] = unresolvedName.exec(line) ?? [];
  const [, name, namespace = pod.metadata.namespace] = /^([^.]+)(?:\.([^.]+)\.svc\b.*)?$/.exec(host) ?? [];
  if (name === undefined) return undefined;
  const { facts } = walk;
  const service = facts.get(services, namespace, name, { quiet: true });
  const { hostNetwork, dnsPolicy } = pod.spec;
  if (service && (dnsPolicy === 'Default' || (hostNetwork && dnsPolicy === 'ClusterFirst')))
    return {
      reason: `with ${hostNetwork ? 'hostNetwork and ' : ''}dnsPolicy ${dnsPolicy} it asks the node's resolvers, which know no Service`,
      ...changeTemplate(pod, walk, 'set dnsPolicy to ClusterFirstWithHostNet'),
    };
  if (service !== null) return undefined;
  const places = namespacesWith(facts, services, name);
  if (places.length > 0)
    return {
      reason: `Service ${name} is in namespace ${some(places)}, not in ${namespace}`,
      next: `connect to ${name}.${places[0]} instead of ${host}`,
    };
  return {
    missing: { kind: 'Service', name },
    reason: `namespace ${namespace} has no Service ${name}${didYouMean(name, namesOf(facts, services, namespace))}`,
    next: `create Service ${name}, or correct the host in the program's settings`,
  };
};

const unreachable: Rule = ({ pod, container, line }, walk) => {
  const { facts } = walk;
  if (!connectionFailure.test(line)) return undefined;
  const words = line.split(/[^\w.]+/);
  const nearby = facts.list(services, { namespace: pod.metadata.namespace, quiet: true }) ?? [];
  const others = nearby.filter((service) => !selects(service, pod));
  const api = facts.get(services, 'default', 'kubernetes', { quiet: true }) ?? [];
  const target = others
    .concat(api)
    .find(({ spec }) => spec.clusterIP !== 'None' && words.includes(spec.clusterIP ?? ' '));
  const [blocked] = target ? facts.quietly(() => checkServicePolicies(target, [], { ...walk, client: pod })) : [];
  if (blocked) return { reason: blocked.summary, next: blocked.next, command: blocked.command };
  if (target !== undefined)
    return {
      reason: `it cannot connect to Service ${target.metadata.name}`,
      isVague: true,
      next: `connect to its port ${some(target.spec.ports?.map(({ port }) => port) ?? [])}; if the program does, ask about the Service`,
      command: commandFor(target, 'balsactl why', `service/${target.metadata.name}`),
    };
  const [, port] = /(?:localhost|127\.0\.0\.1|::1)\D{1,12}(\d+)(?!\d|\.\d)/.exec(line) ?? [];
  const meant = others.find(({ spec }) => spec.ports?.some((one) => one.port === Number(port)))?.metadata.name;
  const isOwn = containersOf(pod).some((one) => one !== container && declaredPorts(one).includes(Number(port)));
  if (meant === undefined || isOwn || pod.spec.hostNetwork) return undefined;
  return {
    reason: `it connects to localhost, which is the pod itself, but port ${port} belongs to Service ${meant}`,
    next: `connect to ${meant}:${port} instead of localhost`,
  };
};

const hostPortTaken: Rule = ({ pod, line }, walk) => {
  if (!pod.spec.hostNetwork || !/address (already )?in use/i.test(line)) return undefined;
  return (
    checkPredecessor(pod, 'ports of the node', walk) ?? {
      reason: "with hostNetwork it shares the node's ports",
      next: `give it another port, or stop the program that ss -ltunp names on node ${pod.spec.nodeName}`,
    }
  );
};

export const networkRules: readonly Rule[] = [unresolved, unreachable, hostPortTaken];
