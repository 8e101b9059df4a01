// Clients that call servers without a pause and retry nothing: `Target[] as JSON`. The parent gets 'running' once each client has had
// an answer. After its 'stop', each makes one more call, and the parent gets a `Report`.
import { readFileSync } from 'node:fs';
import { Agent, request } from 'node:https';
import { text } from 'node:stream/consumers';

/** Paths of PEM files. */
export interface Credentials {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export interface Target {
  readonly address: string;
  readonly api: Credentials;
  /** Absent if the server has no store of its own. */
  readonly store?: Credentials;
}

export interface Report {
  readonly failures: string[];
  /** ConfigMaps that were created, all with the label `steady`. */
  created: number;
  /** For each key of the store, the puts that were acknowledged and those that were applied. */
  readonly puts: { acknowledged: number; applied: number }[];
}

interface Answer {
  readonly ID?: string;
  readonly prev_kv?: { readonly version: string };
  readonly result?: { readonly TTL?: string };
}

const report: Report = { failures: [], created: 0, puts: [] };

function poster(origin: string, { ca, cert, key }: Credentials) {
  const agent = new Agent({ keepAlive: true, ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) });
  const options = { method: 'POST', agent, headers: { 'content-type': 'application/json' } };
  return (path: string, body: object): Promise<Answer> =>
    new Promise((resolve, reject) => {
      const call = request(`${origin}${path}`, options, (response) => {
        const parse = (answer: string) => {
          if (response.statusCode! >= 300) throw new Error(`${origin}${path}: ${response.statusCode} ${answer}`);
          return JSON.parse(answer);
        };
        text(response).then(parse).then(resolve, reject);
      });
      call.on('error', reject).end(JSON.stringify(body));
    });
}

async function clientsOf({ address, api, store }: Target): Promise<(() => Promise<void>)[]> {
  const postApi = poster(`https://${address}:6443`, api);
  const create = async () => {
    const metadata = { generateName: 'steady-', labels: { steady: '' } };
    await postApi('/api/v1/namespaces/default/configmaps', { metadata });
    report.created++;
  };
  if (store === undefined) return [create];
  const post = poster(`https://${address}:2379`, store);
  // The API's writes have a condition, which would hide that one is applied twice. A key's version counts its puts.
  const putter = (name: string) => {
    const key = Buffer.from(`/steady/${address}/${name}`).toString('base64');
    const puts = { acknowledged: 0, applied: 0 };
    report.puts.push(puts);
    return async () => {
      const answer = await post('/v3/kv/put', { key, prev_kv: true });
      puts.acknowledged++;
      puts.applied = Number(answer.prev_kv?.version ?? 0) + 1;
    };
  };
  const { ID } = await post('/v3/lease/grant', { TTL: 600 });
  const keepAlive = async () => {
    const answer = await post('/v3/lease/keepalive', { ID });
    if (!(Number(answer.result?.TTL) > 0)) throw new Error(`the lease was not renewed: ${JSON.stringify(answer)}`);
  };
  const read = () => post('/v3/kv/range', { key: Buffer.from('/steady').toString('base64') });
  return [create, create, putter('a'), putter('b'), keepAlive, read];
}

const clients = (await Promise.all((JSON.parse(process.argv[2]!) as Target[]).map(clientsOf))).flat();
await Promise.all(clients.map((call) => call()));
let isStopped = false;
process.on('message', () => {
  isStopped = true;
});
const running = clients.map(async (call) => {
  while (!isStopped) await call();
  await call();
});
process.send!('running');
for (const result of await Promise.allSettled(running))
  if (result.status === 'rejected') report.failures.push(String(result.reason));
process.send!(report, () => process.exit(0));
