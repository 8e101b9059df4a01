import { createServer } from 'node:http';
import t from 'tap';
import { listenOnLoopback } from '../../daemon/lib/testing/listen.ts';
import type { BundledProgram } from '../archive/bundled.ts';
import { findOutdated } from './outdated.ts';

const series = [
  { name: '2.1', isEol: false, eolFrom: '2020-03-01', latest: { name: '2.1.10' } },
  { name: '2.10', isEol: false, eolFrom: null, latest: { name: '2.10.0' } },
  { name: '1', isEol: true, eolFrom: null, latest: null },
];
const answers: Record<string, object> = {
  '/api/v1/products/tool': { result: { releases: series } },
  '/repos/maker/tool/releases/latest': { tag_name: 'v39.0.8' },
};
const byProduct = { releases: { product: 'tool' } };
const byRepository = { releases: { repository: 'maker/tool' } };

const cases: [Partial<BundledProgram>, string[]][] = [
  [{ ...byProduct, version: '2.10.0' }, []],
  [
    { ...byProduct, version: '1:2.1.9+ds1-5', endOfLife: '2020-03-01' },
    ['is behind 2.1.10', 'reaches its end of life on 2020-03-01'],
  ],
  [
    { ...byProduct, version: '2.1.10' },
    ['reaches its end of life on 2020-03-01', 'needs its endOfLife set to 2020-03-01'],
  ],
  [{ ...byProduct, version: '1.4' }, ['has reached its end of life']],
  [{ ...byProduct, version: '9.0' }, ['could not be checked: /api/v1/products/tool does not list its series']],
  [{ ...byRepository, version: '39.0.701+up39.0.7' }, ['is behind 39.0.8']],
  [{ ...byRepository, version: 'v40.0.0', endOfLife: '2021-01-01' }, []],
  [
    { releases: { product: 'gone' }, version: '1.0', endOfLife: '2019-12-31' },
    ['could not be checked: /api/v1/products/gone answered 404', 'reached its end of life on 2019-12-31'],
  ],
];

t.test('newer releases, ends of life and failed checks are reported', async (t) => {
  const pathsWithToken = new Set<string>();
  const server = createServer(({ url = '', headers }, response) => {
    if (headers.authorization !== undefined) pathsWithToken.add(url);
    response.writeHead(url in answers ? 200 : 404).end(JSON.stringify(answers[url]));
  });
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${port}`;
  const feeds = { endOfLifeUrl: url, githubUrl: url, githubToken: 'token' };

  for (const [fields, expected] of cases) {
    const tool = { source: 'debian', package: 'tool', version: '', sha256: null, endOfLife: null, ...fields };
    const found = await findOutdated({ tool }, feeds, new Date('2020-01-01'));
    const findings = found.map((sentence) => sentence.replace(`tool ${tool.version} `, '').replace(url, ''));
    t.strictSame(findings, expected, tool.version);
  }
  t.strictSame([...pathsWithToken], ['/repos/maker/tool/releases/latest'], 'only GitHub gets the token');
});
