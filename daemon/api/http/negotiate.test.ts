import t from 'tap';
import { checkRoute, errorFormat, negotiate, negotiateAnswer, routeTypes } from './negotiate.ts';

const meta = ';v=v1;g=meta.k8s.io';

t.test('what an Accept header gets', async (t) => {
  const cases: Readonly<Record<string, string>> = {
    '': 'json',
    '*/*,application/yaml': 'yaml',
    'application/json;q=0.1,application/yaml;q=0.9': 'yaml',
    'application/json;q=0': 'json',
    'text/html,application/xhtml+xml,*/*;q=0.8': 'json',
    'application/vnd.kubernetes.protobuf,application/json': 'protobuf',
    [`application/json;as=Table${meta},application/json`]: 'json Table v1',
    'application/json;as=Table;v=v1beta1;g=meta.k8s.io,application/json': 'json Table v1beta1',
    [`application/vnd.kubernetes.protobuf;as=Table${meta},application/json`]: 'json',
    'application/json;as=Table;v=v2;g=meta.k8s.io,application/yaml': 'yaml',
    'application/yaml;stream=watch,application/json;stream=watch': 'json',
    APPLICATION: 'refused',
    'APPLICATION/JSON': 'refused',
    'application/json;stream=other': 'refused',
    'application/json;sv=v2': 'refused',
    'application/json;as=Other;v=v1;g=meta.k8s.io': 'refused',
  };
  for (const [accept, wanted] of Object.entries(cases)) {
    let found = 'refused';
    try {
      const { format, as, metaVersion } = negotiate(accept, true);
      found = as === '' ? format : `${format} ${as} ${metaVersion}`;
    } catch (error) {
      t.match(error, { code: 406 });
    }
    t.equal(found, wanted, accept);
  }
  t.throws(() => negotiate('application/vnd.kubernetes.protobuf'), { code: 406 }, 'custom resources have no such form');
});

t.test('a review or a token is never a table', async (t) => {
  const table = `application/json;as=Table${meta}`;
  t.throws(() => negotiateAnswer(table), {
    code: 406,
    reason: 'NotAcceptable',
    message: /^only the following media types are accepted: application\/json, /,
  });
  t.match(negotiateAnswer(`${table},application/yaml`), { format: 'yaml', as: '' });
  t.equal(negotiateAnswer(undefined).format, 'json');
});

t.test('a failure is told in the form asked for, and is never a table', async (t) => {
  t.equal(errorFormat('application/yaml'), 'yaml');
  t.equal(errorFormat('application/vnd.kubernetes.protobuf'), 'protobuf');
  t.equal(errorFormat(`application/yaml;as=Table${meta}`), undefined);
  t.equal(errorFormat('text/plain'), undefined);
});

t.test('routes of built-in kinds know no families of types', async (t) => {
  checkRoute('text/html,*/*;q=0.8', routeTypes.object);
  checkRoute('application/json;as=Other', routeTypes.object);
  const message = '406: Not Acceptable\n\nAvailable representations: application/json, application/yaml, ';
  t.throws(() => checkRoute('application/*', routeTypes.object), {
    code: 406,
    message: `${message}application/vnd.kubernetes.protobuf`,
  });
  t.throws(() => checkRoute('text/html', routeTypes.collection), { message: /;stream=watch$/ });
});
