import * as fc from 'fast-check';
import t from 'tap';
import { customRules } from './custom-rules.ts';

const read = (data: Record<string, string>) => customRules(data, { domain: 'cluster.local', address: '10.96.0.10' });

t.test('server blocks, the most specific first, however they are laid out', async (t) => {
  const { text, warnings } = read({
    'a.override': 'forward . 192.0.2.1 [2001:db8::1]:5353 {\r\n  except lan\r\n}\r\n',
    'b.server': '\uFEFFExample:53, dns://two.example. # two\n{\n\terrors\n\tcache 30\n\tforward . 192.0.2.2:54\n}',
  });
  t.same(warnings, []);
  t.same(text.trim().split('\n'), [
    ...['.two.example', '.example'].flatMap((zone) => [`zone ${zone}`, 'forward . 192.0.2.2#54', 'forward .']),
    'zone .',
    'system .lan',
    'forward . 192.0.2.1#53 2001:db8::1#5353',
  ]);
});

t.test('what is not honoured is named with its key and line, and harms nothing else', async (t) => {
  const good = { 'z.server': 'good.example { forward . 192.0.2.1 }' };
  for (const [key, value, warning] of [
    [
      'a.server',
      'a.example {\n template IN A {\n answer "{{ .Name }} 60 IN A 192.0.2.{{ .Group.a }}"\n }\n}',
      /^a.server:3: this template is ignored: answer needs/,
    ],
    ['a.override', 'template IN A {\n match ^ip-[0-9]+[.]example\n}', /:2: this template is ignored: match needs/],
    ['a.override', 'template CH TXT', /needs the class IN or ANY/],
    ['a.override', 'template IN A {\n rcode NONE\n}', /rcode needs one of NOERROR/],
    ['a.override', 'template IN A {\n match_source 10.0.0.0/8\n}', /"match_source" is not supported/],
    ['a.override', 'template IN AAAA {\n authority "x"\n}', /the option "authority" of template/],
    ['a.server', 'a.example {\n forward . 192.0.2.1', /^a.server:1: a { that is not closed; the key is ignored/],
    ['a.server', 'forward . 192.0.2.1', /needs blocks/],
    ['a.server', 'a.example:5353 { forward . 192.0.2.1 }', /not a domain on port 53/],
    ['a.server', 'a.example { forward . tls://192.0.2.1 }', /only plain DNS/],
    ['a.server', 'a.example { forward . 10.96.0.10 }', /the cluster DNS itself/],
    ['a.server', 'x.cluster.local { forward . 192.0.2.1 }', /never forwarded/],
    ['a.override', 'forward . 192.0.2.1 {\n force_tcp\n}', /:2: the option "force_tcp"/],
    ['a.override', 'hosts /etc/hosts', /is not read/],
    ['a.override', 'hosts {\n 192.0.2.300 a.example\n}', /:2: .* is not an IP address/],
    ['a.override', 'rewrite name regex (a|b)\\.example c.example', /this rewrite is ignored/],
    ['a.override', 'rewrite type ANY HINFO', /this rewrite is ignored/],
    ['a.override', 'log', /the plugin "log"/],
    ['Corefile', '. {}', /only \*.server and \*.override/],
  ] as const) {
    const { text, warnings } = read({ [key]: value, ...good });
    t.match(warnings, { length: 1, 0: warning }, value);
    t.match(text, 'zone .good.example\nforward . 192.0.2.1#53\n');
  }
});

t.test("a template's match selects the names that the regular expression does", async (t) => {
  const selected = {
    exact: [true, false, false],
    child: [false, true, false],
    below: [false, true, true],
    within: [true, true, true],
  };
  const patterns = String.raw`.*\.a\.b ^(.*)\.a\.b\.$ \w*\.(a.b\.)$ (^|[.])a[.]b[.]$ ^([^.]+)\.a\.b\.$ ^(.*\.)?a\.b\.?$ ^a\.b\.$ a.b
    ^(?<host>[a-z0-9-]+)\.a\.b\.$ ^([\w-]+\.)+a\.b\.$ .*a.b .+.a.b`;
  for (const pattern of patterns.split(/\s+/)) {
    const { text } = read({ 'a.override': `template IN A {\n match "${pattern}"\n}` });
    const scope = /^template \. 1 (\w+) \.a\.b 0$/m.exec(text)?.[1];
    t.same(
      selected[scope],
      ['a.b.', 'x.a.b.', 'y.x.a.b.'].map((name) => new RegExp(pattern).test(name)),
      pattern,
    );
  }
});

t.test('any text gives only well-formed rules', async () => {
  const word = fc.oneof(
    fc.constantFrom(
      ...'{ } { } \n \n . a.b .a.b forward hosts rewrite name suffix regex ttl except 5 ::1 192.0.2.1 " # {1}.c (.*)\\.a constructor'.split(
        ' ',
      ),
    ),
    fc.string({ unit: 'binary', maxLength: 4 }),
  );
  const text = fc.array(word, { maxLength: 14, size: 'max' }).map((words) => words.join(' '));
  const plugin = fc.constantFrom(
    'forward',
    'rewrite name',
    'template IN A',
    'template IN A {\nmatch',
    'hosts {\n192.0.2.1',
  );
  await fc.assert(
    fc.property(text, plugin, text, (zone, name, rest) => {
      const body = `${name} ${rest}${name.includes('{') ? '\n}' : ''}`;
      const lines = read({ 'a.server': `${zone} {\n${body}\n}`, 'a.override': body })
        .text.split('\n')
        .slice(0, -1);
      return lines.every((line) =>
        /^(zone|exact|suffix|below|template|host|ptr|forward|system|closed) \.[\w.-]*( [\w.:#-]+)*$/.test(line),
      );
    }),
    { numRuns: 2000 },
  );
});
