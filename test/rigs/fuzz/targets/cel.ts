import { CelCompileError, CelRuntimeError } from '../../../../daemon/apimachinery/cel/errors.ts';
import { toCel } from '../../../../daemon/apimachinery/cel/json-values.ts';
import { Program } from '../../../../daemon/apimachinery/cel/program.ts';
import { dyn } from '../../../../daemon/apimachinery/cel/types.ts';
import { refusing } from '../inputs.ts';

export const seeds = [
  'self.list.all(x, x > 0 && x % 2 == 1) ? size(self.text) : -1',
  'has(self.map.a) || {"a": [1u, 2u]}.a[0] in [0x1u]',
  'self.text.matches(r"^a+$") && self.text.split("").join("\\u00e9") != """b"""',
  'timestamp("2020-01-01T00:00:00Z") + duration("1h") > timestamp(0) && quantity("1Gi").isInteger()',
  'self.?none.orValue(1.5e3) + double(b"\\x01".size()) + double("%d".format([1]).substring(0, 1))',
  'cidr("10.0.0.0/8").containsIP(ip("10.0.0.1")) && url("https://a/b").getHost() == "a"',
].map((source) => Buffer.from(source));

const self = toCel({ list: [1, 2, 3], text: 'aa', map: { a: null, b: 1.5 } });

export function fuzz(data: Buffer): void {
  refusing([CelCompileError, CelRuntimeError], () =>
    new Program(data.toString(), { variables: new Map([['self', dyn]]), hasBind: true }).evaluate({ self }),
  );
}
