import t from 'tap';
import { crdVersion, customDefinition } from '../../apimachinery/testing/custom-kind.ts';
import { until } from '../../lib/testing/eventually.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { Deletion } from '../registry/deletion.ts';
import { Reads } from '../registry/reads.ts';
import { Writes } from '../registry/writes.ts';
import { serveApi } from '../testing/serve-api.ts';
import { crds, untilCrd } from '../testing/set-up.ts';

const gears = '/apis/example.com/v1/gears';

const schema = { type: 'object', properties: { teeth: { type: 'integer', default: 8 } } };
const definition = customDefinition('Gear', { scope: 'Cluster', versions: [crdVersion('v1', schema)] });

t.test('a definition made at one server is served by all, and by those that come later', async (t) => {
  const store = new MemoryStore();
  const first = await serveApi(t, { store });
  const second = await serveApi(t, { store });
  const [http, other] = [first.http, second.http];
  t.equal((await http.post(crds, definition)).code, 201);
  await untilCrd(http, definition.metadata.name);
  await untilCrd(other, definition.metadata.name);
  t.equal(
    (await http.post(gears, { apiVersion: 'example.com/v1', kind: 'Gear', metadata: { name: 'one' } })).body.teeth,
    8,
  );
  // The other server installs on its own: it is asked until it has, as any client of several servers would.
  let answer = await other.get(`${gears}/one`);
  while (answer.code === 404) answer = await other.get(`${gears}/one`);
  t.equal(answer.body.teeth, 8);
  t.equal((await other.merge(`${gears}/one`, { teeth: 9 })).code, 200);
  t.equal((await http.get(`${gears}/one`)).body.teeth, 9);
  await first.stop();
  await second.stop();

  const { http: late } = await serveApi(t, { store });
  t.equal((await late.get(`${gears}/one`)).body.teeth, 9, 'served from the first moment on');
  const accept = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
  t.match((await late.get('/apis', { accept })).text, '"resource":"gears"');
});

for (const [owner, method, isCleanUp] of [
  [Writes, 'update', ({ name }): boolean => name === definition.metadata.name],
  [Reads, 'list', ({ selection }): boolean => selection.row.handle.resource === 'gears'],
  [Deletion, 'delete', ({ handle }): boolean => handle.resource === 'gears'],
] as const)
  t.test(`a server that stalls before its ${method} for a deleted CRD spares a recreated one`, async (t) => {
    const store = new MemoryStore();
    const clients = [(await serveApi(t, { store })).http, (await serveApi(t, { store })).http];
    const http = clients[0]!;
    const created = (path: string, object: object): Promise<unknown> =>
      until(async () => (await http.post(path, object)).code === 201);
    /** A server reconciles one CRD after the other. */
    const settle = async (group: string): Promise<void> => {
      await created(crds, { metadata: { name: `gears.${group}` }, spec: { ...definition.spec, group } });
      for (const client of clients) await until(async () => (await client.get(`/apis/${group}/v1/gears`)).code === 200);
    };
    const gear = (name: string): object => ({ apiVersion: 'example.com/v1', kind: 'Gear', metadata: { name } });
    await created(crds, definition);
    await created(gears, gear('one'));
    await settle('before.example.com');

    let resume: (() => void) | undefined;
    const original = owner.prototype[method];
    t.capture(owner.prototype, method, async function (this: unknown, ...args: never[]) {
      if (resume === undefined && isCleanUp(args[0]!))
        await new Promise<void>((resolve) => {
          resume = resolve;
        });
      return original.apply(this, args);
    });
    await http.delete(`${crds}/${definition.metadata.name}`);
    await created(crds, definition);
    await created(gears, gear('one'));
    resume!();
    await settle('after.example.com');
    t.equal((await http.get(`${gears}/one`)).code, 200);
    t.equal((await http.post(gears, gear('two'))).code, 201);
  });
