/** The types of CEL's checker. */
export interface CelType {
  /** `int`, `list`, `kubernetes.Quantity`, or the place of an object in its schema. */
  readonly name: string;
  /** The type parameters of a list, a map, an optional value or a type. */
  readonly of: readonly CelType[];
  /** For an object type, returns the type of a field, if the field exists. */
  readonly field?: (name: string) => CelType | undefined;
  /** `A` in a signature: any type, the same wherever it is named. */
  readonly isParameter?: true;
}

const simple = new Map<string, CelType>();

export function typeNamed(name: string, ...of: CelType[]): CelType {
  if (of.length > 0) return { name, of };
  return simple.getOrInsertComputed(name, () =>
    /^[A-Z]$/.test(name) ? { name, of, isParameter: true } : { name, of },
  );
}

export const dyn = typeNamed('dyn');
/** The type of an expression that already has an error. It allows every operation, so that no further errors follow. */
export const unknownType = typeNamed('!error!');
export const isAnything = (type: CelType): boolean => type === dyn || type === unknownType;

/** Reads `map(string, list(A))`. */
export function parseType(text: string): CelType {
  const tokens = text.match(/[\w.!]+|[(),]/g) ?? [];
  let at = 0;
  const next = (): CelType => {
    const name = tokens[at++]!;
    const of: CelType[] = [];
    while (tokens[at] === '(' || (of.length > 0 && tokens[at] === ',')) {
      at++;
      of.push(next());
    }
    if (of.length > 0) at++;
    return typeNamed(name, ...of);
  };
  return next();
}

/** An object with these fields, whose types are written as `parseType` reads them. */
export function objectType(name: string, fields: Readonly<Record<string, string | CelType>>): CelType {
  const types = new Map(
    Object.entries(fields).map(([field, type]) => [field, typeof type === 'string' ? parseType(type) : type]),
  );
  return { name, of: [], field: (field) => types.get(field) };
}

/** Formats a type for error messages. */
export const typeText = ({ name, of }: CelType): string =>
  of.length === 0 ? name : `${name}(${of.map(typeText).join(', ')})`;

export function sameType(one: CelType, other: CelType): boolean {
  if (one === other) return true;
  return (
    one.name === other.name && one.of.length === other.of.length && one.of.every((of, i) => sameType(of, other.of[i]!))
  );
}

/** Whether `one` says no more than `other`. */
function isLessSpecific(one: CelType, other: CelType): boolean {
  if (one === dyn || one.isParameter) return true;
  if (other === dyn || other.isParameter || one.name !== other.name) return false;
  return one.name === 'type' || one.of.every((of, i) => isLessSpecific(of, other.of[i]!));
}

export const mostGeneral = (one: CelType, other: CelType): CelType => (isLessSpecific(one, other) ? one : other);

const neverNull: ReadonlySet<string> = new Set([
  'bool',
  'int',
  'uint',
  'double',
  'string',
  'bytes',
  'list',
  'map',
  'type',
]);

/** The bindings of the signatures' type parameters, as inferred so far. */
export class Unification {
  readonly #known = new Map<string, CelType | undefined>();
  /** The bindings that the current attempt has replaced. */
  readonly #replaced: (readonly [string, CelType | undefined])[] = [];
  #count = 0;

  /** A parameter that nothing is known of. */
  fresh(): CelType {
    return { name: `_var${this.#count++}`, of: [], isParameter: true };
  }

  /** Whether values of the types `given` can be where `wanted` are. What that says of parameters is kept if so. */
  accepts(given: readonly CelType[], wanted: readonly CelType[]): boolean {
    this.#replaced.length = 0;
    if (given.length === wanted.length && given.every((type, i) => this.#fits(type, wanted[i]!))) return true;
    for (const [name, type] of this.#replaced.reverse()) this.#known.set(name, type);
    return false;
  }

  /** The type with all that is known put in; `unbound`: what stands for the rest. */
  resolve(type: CelType, unbound?: CelType): CelType {
    if (type.isParameter) {
      const known = this.#known.get(type.name);
      return known === undefined ? (unbound ?? type) : this.resolve(known, unbound);
    }
    return type.of.length === 0 ? type : { ...type, of: type.of.map((of) => this.resolve(of, unbound)) };
  }

  #fits(given: CelType, wanted: CelType): boolean {
    if (wanted.isParameter) {
      const { fits, isKnown } = this.#stands(wanted, given);
      if (fits || isKnown) return fits;
    }
    if (given.isParameter) return this.#stands(given, wanted).fits;
    if (isAnything(given) || isAnything(wanted)) return true;
    if (given.name === 'null' || wanted.name === 'null') {
      return given.name === wanted.name || !neverNull.has(given.name === 'null' ? wanted.name : given.name);
    }
    if (given.name !== wanted.name) return false;
    return given.name === 'type' || given.of.every((of, i) => this.#fits(of, wanted.of[i]!));
  }

  #stands(parameter: CelType, type: CelType): { readonly fits: boolean; readonly isKnown: boolean } {
    if (sameType(parameter, type)) return { fits: true, isKnown: true };
    const known = this.#known.get(parameter.name);
    if (known === undefined) {
      const fits = !this.#isWithin(parameter, type);
      if (fits) this.#learn(parameter, type);
      return { fits, isKnown: false };
    }
    if (!sameType(known, type)) {
      if (!this.#fits(type, known)) return { fits: false, isKnown: true };
      const general = mostGeneral(type, known);
      if (!this.#isWithin(parameter, general)) this.#learn(parameter, general);
    }
    return { fits: true, isKnown: true };
  }

  #learn({ name }: CelType, type: CelType): void {
    this.#replaced.push([name, this.#known.get(name)]);
    this.#known.set(name, type);
  }

  #isWithin(parameter: CelType, type: CelType): boolean {
    if (sameType(parameter, type)) return true;
    const known = type.isParameter ? this.#known.get(type.name) : undefined;
    return known === undefined ? type.of.some((of) => this.#isWithin(parameter, of)) : this.#isWithin(parameter, known);
  }
}
