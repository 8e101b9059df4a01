type Statement = Readonly<Record<string, unknown>>;

/** As `nft --json` lists it. */
export interface Rule {
  readonly chain: string;
  readonly expr: readonly Statement[];
}

/** A match on `key` keeps a rule from accepting pods' connections at large, unless its value fits `unless`. Both are tested as JSON. */
const narrowMatches: readonly { readonly key: RegExp; readonly unless?: RegExp }[] = [
  { key: /"key":"state"/, unless: /"new"/ },
  { key: /"key":"status"|"protocol":"icmp|"field":"sport"/ },
  { key: /"key":"iif(name)?"/, unless: /[*@]/ },
  { key: /"l4proto"|"field":"(protocol|nexthdr)"/, unless: /tcp|udp|@/ },
  // A host that opens DNS may have opened all that its pods need.
  { key: /"field":"dport"/, unless: /\b53\b|@/ },
  { key: /"field":"saddr"/, unless: /@|range/ },
];

function isNarrow({ match, vmap }: Statement): boolean {
  const { op, left, right } = (match ?? {}) as Statement;
  const { key: mapKey, data } = (vmap ?? {}) as Statement;
  const [subject, value] = [JSON.stringify(left ?? mapKey ?? ''), JSON.stringify(right ?? data ?? '')];
  return op !== '!=' && narrowMatches.some(({ key, unless }) => key.test(subject) && !unless?.test(value));
}

/** Whether the chain may accept pods without naming their range: by a set, a mark, or a pattern for links. True in doubt. */
export function mayAcceptPods(rules: readonly Rule[], first: string): boolean {
  const chains = new Set([first]);
  for (const chain of chains) {
    const wide = rules.filter((rule) => rule.chain === chain && !rule.expr.some(isNarrow));
    for (const statement of wide.flatMap(({ expr }) => expr)) {
      if ('accept' in statement || 'vmap' in statement || 'queue' in statement) return true;
      const jump = (statement['jump'] ?? statement['goto']) as { target: string } | undefined;
      if (jump !== undefined) chains.add(jump.target);
    }
  }
  return false;
}

/** A port, a range, an anonymous set of both, or the name of a set. */
type Ports = number | string | { readonly range: [number, number] } | { readonly set: readonly Ports[] };

function rangesOf(ports: Ports): [number, number][] {
  if (typeof ports === 'number') return [[ports, ports]];
  // The elements of a named set are not listed, so it may have any port.
  if (typeof ports === 'string') return [[1, 65_535]];
  if ('range' in ports) return [ports.range];
  return 'set' in ports ? ports.set.flatMap(rangesOf) : [];
}

/** The TCP destination ports that a rule names. */
export function tcpPortsOf({ expr }: Rule): [first: number, last: number][] {
  return expr.flatMap(({ match }) => {
    const { op, left, right } = (match ?? {}) as Statement;
    const { protocol, field } = ((left as Statement | undefined)?.['payload'] ?? {}) as Statement;
    return op !== '!=' && field === 'dport' && (protocol === 'tcp' || protocol === 'th')
      ? rangesOf(right as Ports)
      : [];
  });
}
