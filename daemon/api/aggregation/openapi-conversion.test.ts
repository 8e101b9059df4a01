import t from 'tap';
import { toOpenApiV3 } from './openapi-conversion.ts';

t.test('a document of OpenAPI v2 says the same in v3', async (t) => {
  const schema = { $ref: '#/definitions/Widget' };
  const paths = {
    '/apis/example.com/v1/widgets/{name}': {
      parameters: [{ name: 'name', in: 'path', required: true, type: 'string', uniqueItems: true }],
      put: {
        consumes: ['application/json', 'application/yaml'],
        produces: ['application/json'],
        schemes: ['https'],
        operationId: 'replaceWidget',
        parameters: [
          { name: 'body', in: 'body', required: true, schema },
          { name: 'dryRun', in: 'query', type: 'string', description: 'All' },
        ],
        responses: { 200: { description: 'OK', schema }, 401: { description: 'Unauthorized' } },
      },
    },
  };
  const definitions = { Widget: { type: 'object', properties: { next: schema } } };
  const v3 = { schema: { $ref: '#/components/schemas/Widget' } };
  t.same(toOpenApiV3(paths, definitions), {
    openapi: '3.0.0',
    info: { title: 'Kubernetes', version: 'unversioned' },
    paths: {
      '/apis/example.com/v1/widgets/{name}': {
        parameters: [{ name: 'name', in: 'path', required: true, schema: { type: 'string', uniqueItems: true } }],
        put: {
          operationId: 'replaceWidget',
          parameters: [{ name: 'dryRun', in: 'query', description: 'All', schema: { type: 'string' } }],
          requestBody: { content: { 'application/json': v3, 'application/yaml': v3 }, required: true },
          responses: {
            200: { description: 'OK', content: { 'application/json': v3 } },
            401: { description: 'Unauthorized' },
          },
        },
      },
    },
    components: { schemas: { Widget: { type: 'object', properties: { next: v3.schema } } } },
  });
});
