import t from 'tap';
import { jsonSyntaxError } from './json-syntax.ts';

t.test('a text that is no JSON is refused in the words of Go', async (t) => {
  for (const [text, expected] of [
    ['', 'unexpected end of JSON input'],
    ['{"a":', 'unexpected end of JSON input'],
    ['"x', 'unexpected end of JSON input'],
    ['{"a":tru', "invalid character ' ' in literal true (expecting 'e')"],
    ['hello', "invalid character 'h' looking for beginning of value"],
    ['{"a":1,}', "invalid character '}' looking for beginning of object key string"],
    ["{'a':1}", "invalid character '\\'' looking for beginning of object key string"],
    ['{"a" 1}', "invalid character '1' after object key"],
    ['{"a":[1 2]}', "invalid character '2' after array element"],
    ['{"a":{} "b"}', `invalid character '"' after object key:value pair`],
    ['{} {}', "invalid character '{' after top-level value"],
    ['nope', "invalid character 'o' in literal null (expecting 'u')"],
    ['"\\q"', "invalid character 'q' in string escape code"],
    ['"\\u12x4"', "invalid character 'x' in \\u hexadecimal character escape"],
    ['"a\nb"', "invalid character '\\n' in string literal"],
    ['-x', "invalid character 'x' in numeric literal"],
    ['1.x', "invalid character 'x' after decimal point in numeric literal"],
    ['1e+', "invalid character ' ' in exponent of numeric literal"],
    ['01', "invalid character '1' after top-level value"],
    ['[\u0001]', "invalid character '\\x01' looking for beginning of value"],
    ['é', "invalid character 'Ã' looking for beginning of value"],
  ] as const) {
    t.throws(() => JSON.parse(text), SyntaxError, text);
    t.equal(jsonSyntaxError(text), expected, text);
  }
});
