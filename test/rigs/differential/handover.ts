import { setTimeout as delay } from 'node:timers/promises';
import type { Part } from './pair.ts';
import { samples } from './samples.ts';
import { encryption } from './surveys/storage.ts';
import { writeFile } from './surveys/survey.ts';

const registry = { key: Buffer.from('/registry/'), rangeEnd: Buffer.from('/registry0') };

/** What one server has stored and sealed is put into the store of the other, which has to serve the same. */
export const compareHandover: Part = async ({ withPair, directory }) => {
  const encryptionConfig = writeFile(directory, 'encryption', encryption);
  const setup = { settings: { encryptionConfig }, flags: { 'encryption-provider-config': encryptionConfig } };
  for (const [writer, title] of ['to the original', 'from the original'].entries()) {
    await withPair(setup, async (pair) => {
      const stores = [pair.balsa.store, pair.original.store];
      const [from, to] = [stores[writer]!, stores[1 - writer]!];
      await pair.send({
        method: 'POST',
        path: '/api/v1/namespaces/default/serviceaccounts',
        body: { metadata: { name: 'default' } },
      });
      const paths = new Map<string, string>();
      for (const { title: sample, collection, object } of samples().filter(
        (one) => !one.title.startsWith('MutatingAdmissionPolicy'),
      )) {
        const made = await pair.send((side) => ({
          method: 'POST',
          path: `${collection}${side === writer ? '' : '?dryRun=All'}`,
          body: object,
        }));
        if (made[writer]!.code === 201) paths.set(sample, `${collection}/${object.metadata!.name}`);
      }
      const boxes = '/apis/example.com/v1/namespaces/default/boxes';
      await delay(1000);
      await pair.send({
        method: 'POST',
        path: boxes,
        body: { apiVersion: 'example.com/v1', kind: 'Box', metadata: { name: 'a' } },
      });
      const known = new Set((await to.range({ ...registry, keysOnly: true })).kvs.map(({ key }) => key.toString()));
      for (const { key, value } of (await from.range(registry)).kvs)
        if (!known.has(key.toString())) await to.put({ key, value });
      await delay(1000);
      for (const [sample, path] of paths) await pair.compare(`${title}: ${sample}`, { method: 'GET', path });
      await pair.compare(`${title}: custom resources`, { method: 'GET', path: boxes });
    });
  }
};
