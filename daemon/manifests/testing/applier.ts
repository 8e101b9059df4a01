import type { Test } from 'tap';
import { stringifyExact } from '../../apimachinery/exact-json.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { lookupKind } from '../../rpc/resource-lookup.ts';
import { createRestCallers } from '../../rpc/rest-caller.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { recordsInStore } from '../applied-records.ts';
import { applyManifest } from '../apply-manifest.ts';

interface Server {
  readonly api: { readonly url: string };
  readonly ca: string;
  readonly admin: { readonly cert: string; readonly key: string };
}

/** Applies objects to a testing server as the manifests directory does, without the files and their delays. */
export function manifestApplier(t: Pick<Test, 'teardown'>, { api: { url }, ca, admin }: Server) {
  const callers = createRestCallers({ host: '127.0.0.1', port: Number(new URL(url).port), tls: { ca, ...admin } });
  t.teardown(callers.close);
  const api = callers.as({ name: 'admin', groups: ['system:masters'] });
  const store = new MemoryStore();
  const context = { api, records: recordsInStore(() => store), signal: new AbortController().signal };

  async function apply(object: KubernetesObject): Promise<void> {
    const { apiVersion = '', kind = '', metadata: { name = '', namespace = 'default' } = {} } = object;
    const manifest = {
      apiVersion,
      kind,
      namespace,
      name,
      id: `${kind} ${name}`,
      hash: '',
      body: stringifyExact(object),
    };
    await applyManifest(context, await lookupKind(api, apiVersion, kind), manifest);
  }
  return { api, store, apply };
}
