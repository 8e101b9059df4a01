// A program: `scanner.ts <kubeconfig> <step> <count>` is a cluster's operators and its vulnerability scanner. It prints how many objects
// the step has written or seen.

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { readKubeconfig } from '../../../daemon/client/kubeconfig.ts';

const [kubeconfig = '', step = '', count = ''] = process.argv.slice(2);
const { server, ca, cert, key } = readKubeconfig(kubeconfig);
const agent = new Agent({ keepAlive: true, ca, cert, key });

function send(method: string, path: string, body?: object): Promise<IncomingMessage> {
  const headers = { 'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json' };
  return new Promise((resolve, reject) =>
    request(server + path, { method, agent, headers }, resolve)
      .on('error', reject)
      .end(body && JSON.stringify(body)),
  );
}

/** Returns false if the storage limit refuses the write. */
async function write(method: string, path: string, body: object): Promise<boolean> {
  const response = await send(method, path, body);
  const answer = await text(response);
  if (response.statusCode! < 300) return true;
  if (JSON.parse(answer).details?.causes?.[0]?.reason === 'StorageLimitReached') return false;
  throw new Error(`${method} ${path}: ${answer}`);
}

/** Four at a time, until one is refused. */
async function repeat(one: (index: number) => Promise<boolean>): Promise<number> {
  let [next, done] = [0, 0];
  const worker = async (): Promise<void> => {
    while (next < Number(count) && (await one(next++))) done++;
  };
  await Promise.all(Array.from({ length: 4 }, worker));
  return done;
}

const randomInt = (end: number): number => Math.floor(Math.random() * end);
const times = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, index) => make(index));
const manual = readFileSync(new URL('../../../docs/reference/limits.md', import.meta.url), 'utf8');
const words = manual.match(/[a-z]+/gi)!;
/** Words in random order compress less well than real descriptions do. */
const prose = (length: number): string => times(length, () => words[randomInt(words.length)]).join(' ');
const object = (properties: object) => ({ type: 'object', properties });

function crd(group: string, kind: string, schema: object, columns: object[] = []): object {
  const plural = `${kind.toLowerCase()}s`;
  const version = { served: true, schema: { openAPIV3Schema: schema }, additionalPrinterColumns: columns };
  const versions = [
    { ...version, name: 'v1', storage: true },
    ...(columns.length > 0 ? [{ ...version, name: 'v1alpha1', storage: false }] : []),
  ];
  return {
    metadata: { name: `${plural}.${group}` },
    spec: { group, scope: 'Namespaced', names: { plural, kind }, versions },
  };
}

/** 60 kB: most CRDs of operators are smaller, and a few are ten times that. */
function operatorSchema(): object {
  const fields = (length: number, make: () => object) =>
    Object.fromEntries(times(length, (at) => [`field${at}`, make()]));
  return object({
    spec: object(fields(20, () => object(fields(15, () => ({ type: 'string', description: prose(29) }))))),
  });
}

/** An entry of trivy-operator's VulnerabilityReport. */
function vulnerability() {
  const id = `CVE-20${15 + randomInt(11)}-${1000 + randomInt(60_000)}`;
  const date = () => new Date((1.4e9 + randomInt(4e8)) * 1000).toISOString();
  const [resource, version] = [`lib${prose(1)}`, `${randomInt(9)}.${randomInt(40)}.${randomInt(20)}`];
  return {
    vulnerabilityID: id,
    resource,
    installedVersion: `${version}-1`,
    fixedVersion: `${version}-1+deb12u${randomInt(9)}`,
    packagePURL: `pkg:deb/debian/${resource}@${version}-1?arch=amd64&distro=debian-12.5`,
    publishedDate: date(),
    lastModifiedDate: date(),
    severity: ['LOW', 'MEDIUM', 'HIGH', 'CRITICAL'][randomInt(4)],
    score: randomInt(100) / 10,
    title: `${resource}: ${prose(22)}`,
    primaryLink: `https://vulnerabilities.example/nvd/${id.toLowerCase()}`,
  };
}

const entrySchema = object(
  Object.fromEntries(Object.entries(vulnerability()).map(([name, value]) => [name, { type: typeof value }])),
);
const reportSchema = object({
  report: object({ digest: { type: 'string' }, vulnerabilities: { type: 'array', items: entrySchema } }),
});
const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const reportsIn = (index: number): string => `/apis/scan.test/v1/namespaces/scans-${index % 2}/reports`;

/** 110 kB. */
const report = (index: number): object => ({
  apiVersion: 'scan.test/v1',
  kind: 'Report',
  metadata: { name: `report-${index}`, labels: { workload: `app-${index % 10}` } },
  report: { digest: randomBytes(32).toString('hex'), vulnerabilities: times(221, vulnerability) },
});

/** 300 kB of gzip in base64, which the API has in base64 again. */
const release = (index: number): object => ({
  metadata: { name: `sh.helm.release.v1.app.v${index}`, labels: { owner: 'helm' } },
  type: 'helm.sh/release.v1',
  data: { release: btoa(randomBytes(225_000).toString('base64')) },
});

/** As an operator starts: a watch that begins with all reports. Then it labels each, and hears of that. */
async function operate(): Promise<number> {
  const watch = await send('GET', '/apis/scan.test/v1/reports?watch=true');
  let [added, modified] = [0, 0];
  let labelled: Promise<number> | undefined;
  const label = (index: number) =>
    write('PATCH', `${reportsIn(index)}/report-${index}`, { metadata: { labels: { seen: 'yes' } } });
  const lines = createInterface(watch);
  for await (const line of lines) {
    if (line.startsWith('{"type":"ADDED"') && ++added === Number(count)) labelled = repeat(label);
    if (line.startsWith('{"type":"MODIFIED"') && ++modified === Number(count)) break;
  }
  lines.close();
  watch.destroy();
  return Math.min(modified, (await labelled) ?? 0);
}

/** One list of all, as an informer asks for. */
async function list(version: string): Promise<number> {
  const mark = '"kind":"Report",';
  let [seen, tail] = [0, ''];
  for await (const chunk of await send('GET', `/apis/scan.test/${version}/reports?resourceVersion=0`)) {
    const joined = tail + chunk;
    seen += joined.split(mark).length - 1;
    tail = joined.slice(1 - mark.length);
  }
  return seen;
}

const digestColumn = { name: 'Digest', type: 'string', jsonPath: '.report.digest' };
const steps: Record<string, () => Promise<number>> = {
  crds: () =>
    repeat((index) =>
      write(
        'POST',
        crds,
        index === 0
          ? crd('scan.test', 'Report', reportSchema, [digestColumn])
          : crd(`operator${index % 15}.test`, `Thing${index}`, operatorSchema()),
      ),
    ),
  releases: () => repeat((index) => write('POST', '/api/v1/namespaces/default/secrets', release(index))),
  reports: () => repeat((index) => write('POST', reportsIn(index), report(index))),
  operate,
  list: () => list('v1'),
  'list-old-version': () => list('v1alpha1'),
  // They compress least, so they take the most memory.
  noise: () =>
    repeat(() =>
      write('POST', '/api/v1/namespaces/scans-0/configmaps', {
        metadata: { generateName: 'noise-' },
        binaryData: { noise: randomBytes(600_000).toString('base64') },
      }),
    ),
};
console.log(await steps[step]!());
agent.destroy();
