import t from 'tap';
import { crdVersion, customDefinition } from '../../apimachinery/testing/custom-kind.ts';
import type { CustomResourceDefinition } from '../../apimachinery/types/apiextensions-v1.ts';
import { customOpenApi } from './openapi.ts';

const names = { plural: 'widgets', kind: 'Widget', listKind: 'Widgets' };
const crd = (schema: object, more: object = {}) =>
  customDefinition('Widget', { names, versions: [crdVersion('v1', schema, more)] });
const kinds = [{ group: 'example.com', kind: 'Widget', version: 'v1' }];
const schemaIn = (flavour: 'v2' | 'v3', definition: CustomResourceDefinition, name = 'Widget') =>
  customOpenApi([definition], 'example.com', 'v1').schemas.get(`com.example.v1.${name}`)?.(flavour);

t.test('a kind that takes any field says nothing of its fields to readers of OpenAPI 2.0', async (t) => {
  const open = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true };
  const plain = { type: 'object', 'x-kubernetes-group-version-kind': kinds };
  t.same(schemaIn('v2', crd(open)), plain);
  t.same(schemaIn('v2', crd({ ...open, properties: { spec: { type: 'object' } } })), plain);
  t.match(schemaIn('v3', crd(open)), {
    'x-kubernetes-preserve-unknown-fields': true,
    properties: { metadata: Object, kind: { type: 'string' }, apiVersion: { type: 'string' } },
  });
});

t.test('says which fields can be selected by, of objects and lists', async (t) => {
  const definition = crd({ type: 'object' }, { selectableFields: [{ jsonPath: '.spec.color' }] });
  for (const name of ['Widget', 'Widgets']) {
    t.match(schemaIn('v3', definition, name), { 'x-kubernetes-selectable-fields': [{ fieldPath: 'spec.color' }] });
  }
  t.match(schemaIn('v2', definition, 'Widgets'), {
    description: 'Widgets is a list of Widget',
    properties: { items: { description: /^List of widgets\. More info: / } },
  });
});
