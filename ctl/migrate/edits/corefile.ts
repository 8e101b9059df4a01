// Finds the lines that users have added to or changed in CoreDNS's ConfigMap, by comparing with the
// lines that distributions ship.
import type { ConfigMap, Node } from '../../../daemon/apimachinery/types/core-v1.ts';
import { type Directive, parseCorefile } from '../../../daemon/dns/corefile.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';

const shipped = [
  /^(\.(:53)?|errors|health|ready|loop|reload( 15s)?|loadbalance|upstream|prometheus :9153|lameduck 5s)$/,
  /^(kubernetes \S+( in-addr\.arpa)?( ip6\.arpa)?|pods insecure|fallthrough( in-addr\.arpa ip6\.arpa)?|ttl [36]0)$/,
  /^(hosts \/etc\/coredns\/NodeHosts|forward \. \/etc\/resolv\.conf|max_concurrent 1000|import \/etc\/coredns\/custom\/\S+)$/,
  /^(log \.|class error|cache 30|disable (success|denial) \S+)$/,
];

/** Whether a Corefile line only tunes CoreDNS, so that names resolve the same without it. */
export const isTuning = (line: string): boolean =>
  /^(log|class|debug|errors|consolidate|cache|success|denial|prefetch|serve_stale|ttl|reload|health|lameduck|ready|prometheus|bufsize|max_concurrent|policy|loadbalance)\b/.test(
    line,
  );

const linesOf = (directives: readonly Directive[]): string[] =>
  directives.flatMap(({ words, block = [] }) => [
    /key|secret|credential|password|token/.test(words[0] ?? '') ? `${words[0]} ...` : words.join(' '),
    ...linesOf(block),
  ]);

function corefileEdits(corefile: string): string[] {
  try {
    return linesOf(parseCorefile(corefile, 'Corefile')).filter((line) => !shipped.some((form) => form.test(line)));
  } catch (error) {
    return [errorMessage(error)];
  }
}

/** Returns the lines that users have added to CoreDNS's NodeHosts. k3s keeps them beside the nodes' lines. */
function addedHosts(nodeHosts: string, nodes: readonly Node[]): string[] {
  const names = nodes.flatMap(({ metadata, status }) => [
    metadata.name,
    ...(status?.addresses ?? []).map(({ address }) => address),
  ]);
  const isAdded = (line: string): boolean =>
    line
      .split(/\s+/)
      .slice(1)
      .some((name) => !names.includes(name));
  return nodeHosts
    .split('\n')
    .map((line) => line.replace(/#.*/, '').trim())
    .filter(isAdded);
}

export const corednsEdits = ({ data = {} }: ConfigMap, nodes: readonly Node[]): string[] => [
  ...corefileEdits(data['Corefile'] ?? ''),
  ...addedHosts(data['NodeHosts'] ?? '', nodes),
];
