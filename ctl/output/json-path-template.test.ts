import t from 'tap';
import { fillTemplate } from './json-path-template.ts';

const pods = {
  kind: 'List',
  items: [
    { metadata: { name: 'a', labels: { 'x.io/y': '1' } }, status: { ready: true } },
    { metadata: { name: 'b' }, status: { ready: false } },
  ],
};

t.test('templates, as kubectl fills them', async (t) => {
  const rows: readonly (readonly [string, string])[] = [
    ['{.kind}', 'List'],
    ['.kind', 'List'],
    ['{.items[*].metadata.name}', 'a b'],
    ['{.items[0].metadata.labels}', '{"x.io/y":"1"}'],
    ["{.items[0].metadata.labels['x\\.io/y']}", '1'],
    ['{range .items[*]}{.metadata.name}={.status.ready}{"\\n"}{end}', 'a=true\nb=false\n'],
    ['{range .items[*]}{$.kind}/{.metadata.name} {end}', 'List/a List/b '],
    ['{.items[?(@.metadata.name=="b")].status.ready}', 'false'],
    ['first: {.items[0].metadata.name}, none: {.nothing}', 'first: a, none: '],
  ];
  for (const [template, filled] of rows) t.equal(fillTemplate(template, pods), filled, template);
});

t.test('templates that cannot be read', async (t) => {
  for (const template of ['{.kind', '{range .items[*]}x', '{end}'])
    t.throws(() => fillTemplate(template, pods), /jsonpath/);
});
