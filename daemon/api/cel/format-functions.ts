import { type Environment, Optional } from '@marcbachmann/cel-js';
import { labelValueErrors } from '../../apimachinery/label-syntax.ts';
import { own } from '../../apimachinery/own-keys.ts';
import { parseTime } from '../../apimachinery/time.ts';
import { matchesFormat } from '../customresources/formats.ts';
import { asPrefix, dns1035Label, dns1123Label, dns1123Subdomain, qualifiedName } from '../validation/names.ts';

type Check = (text: string) => readonly string[];

/** A format that strings can be held against: what is wrong, or nothing. */
class Format {
  readonly check: Check;

  constructor(check: Check) {
    this.check = check;
  }
}

class Formats {}

const format =
  (name: string, message: string): Check =>
  (text) =>
    matchesFormat(name, text, parseTime) ? [] : [message];

const checks: Readonly<Record<string, Check>> = {
  dns1123Label,
  dns1123Subdomain,
  dns1035Label,
  qualifiedName,
  dns1123LabelPrefix: asPrefix(dns1123Label),
  dns1123SubdomainPrefix: asPrefix(dns1123Subdomain),
  dns1035LabelPrefix: asPrefix(dns1035Label),
  labelValue: labelValueErrors,
  uri: (text) =>
    matchesFormat('uri', text, parseTime) ? [] : [`parse ${JSON.stringify(text)}: invalid URI for request`],
  uuid: format('uuid', 'does not match the UUID format'),
  byte: format('byte', 'invalid base64'),
  date: format('date', 'invalid date'),
  datetime: format('datetime', 'invalid datetime'),
};

/** The format library of Kubernetes: `format.dns1123Label().validate(self.name)`. */
export function registerFormatFunctions(environment: Environment): void {
  const type = 'kubernetes.NamedFormat';
  environment
    .registerType(type, { ctor: Format, fields: {} })
    .registerType('kubernetes.Formats', { ctor: Formats, fields: {} })
    .registerConstant('format', 'kubernetes.Formats', new Formats())
    .registerFunction(`kubernetes.Formats.named(string): optional<${type}>`, (_: Formats, name: string) =>
      Object.hasOwn(checks, name) ? Optional.of(new Format(own(checks, name)!)) : Optional.none(),
    )
    .registerFunction(`${type}.validate(string): optional<list<string>>`, ({ check }: Format, text: string) => {
      const errors = check(text);
      return errors.length === 0 ? Optional.none() : Optional.of([...errors]);
    });
  for (const [name, check] of Object.entries(checks)) {
    environment.registerFunction(`kubernetes.Formats.${name}(): ${type}`, () => new Format(check));
  }
}
