import t from 'tap';
import { parse } from 'yaml';
import { kubernetesYaml, writeYaml } from './yaml.ts';

t.test('scalars mean what they mean to Kubernetes', async (t) => {
  for (const [text, value] of [
    ['yes', true],
    ['Off', false],
    ['0644', 420],
    ['0o17', 15],
    ['0x1F', 31],
    ['1_000', 1000],
    ['.5', 0.5],
    ['1e3', 1000],
    ['08', 8],
    ['~', null],
    ['e1234567', 'e1234567'],
    ['.', '.'],
    ['1:30', '1:30'],
    ['2001-01-01', '2001-01-01'],
    ['1.2.3', '1.2.3'],
    ['100m', '100m'],
    ['!!binary eA==', 'x'],
  ] as const) {
    t.same(parse(`a: ${text}`, kubernetesYaml), { a: value }, text);
  }
  t.same(parse('a: &a {x: 1}\nb: {<<: *a, z: 2}', kubernetesYaml), { a: { x: 1 }, b: { x: 1, z: 2 } });
});

t.test('what is written is read back as it was, and looks as kubectl prints it', async (t) => {
  const texts = ['yes', 'n', '0644', '1:30', '2001-01-01T00:00:00Z', 'null', '', 'a: b', '- a', '.', "it's", 'a\nb\n'];
  const object = { metadata: { name: 'x' }, data: Object.fromEntries(texts.map((text, index) => [`k${index}`, text])) };
  const written = writeYaml(object);
  t.same(parse(written, kubernetesYaml), object);
  t.equal(
    written,
    `data:
  k0: "yes"
  k1: "n"
  k2: "0644"
  k3: "1:30"
  k4: "2001-01-01T00:00:00Z"
  k5: "null"
  k6: ""
  k7: 'a: b'
  k8: '- a'
  k9: .
  k10: it's
  k11: |
    a
    b
metadata:
  name: x
`,
  );
  t.equal(writeYaml({ b: [{ a: 1 }], a10: {}, a2: [] }), 'a2: []\na10: {}\nb:\n- a: 1\n');
  // Addresses, hashes and certificates only begin like something else.
  const plain = { a: '10.96.0.1', b: '6864d648b8', c: '---\nx\n', d: '10.9', e: '6864e6' };
  t.equal(writeYaml(plain), 'a: 10.96.0.1\nb: 6864d648b8\nc: |\n  ---\n  x\nd: "10.9"\ne: "6864e6"\n');
  t.same(parse(writeYaml(plain), kubernetesYaml), plain);
});

t.test('long texts are broken where kubectl breaks them', async (t) => {
  const long = 'only the following media types are accepted: application/json;stream=watch, application/yaml';
  t.equal(
    writeYaml({ message: long, list: [`${long} and\ttabs`, { a: 'x '.repeat(45).trim() }], text: `${long}\n${long}` }),
    `list:
- "only the following media types are accepted: application/json;stream=watch, application/yaml
  and\\ttabs"
- a: x x x x x x x x x x x x x x x x x x x x x x x x x x x x x x x x x x x x x x x
    x x x x x x
message: 'only the following media types are accepted: application/json;stream=watch,
  application/yaml'
text: |-
  only the following media types are accepted: application/json;stream=watch, application/yaml
  only the following media types are accepted: application/json;stream=watch, application/yaml
`,
  );
});

t.test('an object as deep as the API takes is written too', async (t) => {
  const json = `${'{"a":'.repeat(990)}1${'}'.repeat(990)}`;
  t.equal(writeYaml(JSON.parse(json)), `${json}\n`);
});
