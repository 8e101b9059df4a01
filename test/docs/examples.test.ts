import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { parseAdmissionConfig } from '../../daemon/api/admission/admission-config.ts';
import { parseAuditPolicy } from '../../daemon/api/audit/policy.ts';
import { parseAuthenticationConfig } from '../../daemon/api/authentication/authentication-config.ts';
import { parseAuthorizationConfig } from '../../daemon/api/authorization/authorization-config.ts';
import { parseEncryptionConfiguration } from '../../daemon/api/encryption/configuration.ts';
import { serveApi } from '../../daemon/api/testing/serve-api.ts';
import { readDocuments } from '../../daemon/apimachinery/yaml-reader.ts';
import { createCrds } from '../../daemon/helm/crds.ts';
import { parseProviderConfig } from '../../daemon/kubelet/images/credential-provider-config.ts';
import { until } from '../../daemon/lib/testing/eventually.ts';
import { administrator } from '../../daemon/node/identities.ts';
import { gatewayCrds } from '../integration/ingress/gateway-crds.ts';
import { pages, projectFiles, root, type Snippet } from './pages.ts';

const examples: Snippet[] = [
  ...pages.flatMap(({ blocks }) =>
    blocks.filter(({ language, text }) => /^ya?ml$/.test(language) || text.startsWith('apiVersion:')),
  ),
  ...projectFiles('docs/examples')
    .filter((at) => !at.endsWith('.ts'))
    .map((at) => ({ at, text: readFileSync(join(root, at), 'utf8') })),
];

/** Kinds that are files for balsad rather than objects of the API, with their parsers. */
const configurationFiles: Record<string, (text: string, at: string) => unknown> = {
  Policy: (text, at) =>
    parseAuditPolicy(text, at, (warning) => {
      throw new Error(warning);
    }),
  AdmissionConfiguration: parseAdmissionConfig,
  AuthenticationConfiguration: (text, at) =>
    parseAuthenticationConfig(text, at, { serviceAccountIssuer: '', anonymousAuth: true }),
  AuthorizationConfiguration: parseAuthorizationConfig,
  CredentialProviderConfig: (text, at) => parseProviderConfig(text, at, '/bin'),
  EncryptionConfiguration: parseEncryptionConfiguration,
};

const { server, http } = await serveApi(t);

await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });

/** system-upgrade-controller's kind, with those of its fields that the manual uses. */
const planFields = 'version concurrency jobActiveDeadlineSecs serviceAccountName nodeSelector tolerations upgrade';
const anyValue = { 'x-kubernetes-preserve-unknown-fields': true };
const planSpec = {
  type: 'object',
  properties: Object.fromEntries(planFields.split(' ').map((name) => [name, anyValue])),
};
const planSchema = { openAPIV3Schema: { type: 'object', properties: { spec: planSpec } } };
await http.post('/api/v1/namespaces', { metadata: { name: 'system-upgrade' } });
await http.post('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
  metadata: { name: 'plans.upgrade.cattle.io' },
  spec: {
    group: 'upgrade.cattle.io',
    scope: 'Namespaced',
    names: { kind: 'Plan', plural: 'plans' },
    versions: [{ name: 'v1', served: true, storage: true, schema: planSchema }],
  },
});

await createCrds(server.api.clientFor(administrator));
for (const crd of gatewayCrds) await http.post('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', crd);
await until(async () =>
  JSON.stringify((await http.get('/apis/gateway.networking.k8s.io/v1')).body).includes('"GRPCRoute"'),
);

/** Why the API refuses to create an object in a dry run; undefined when it accepts it. */
async function refusal(object: {
  apiVersion: string;
  kind: string;
  metadata?: { namespace?: string };
}): Promise<string | undefined> {
  const base = object.apiVersion === 'v1' ? '/api/v1' : `/apis/${object.apiVersion}`;
  const resources: { name: string; kind: string; namespaced: boolean }[] = (await http.get(base)).body?.resources ?? [];
  const resource = resources.find(({ name, kind }) => kind === object.kind && !name.includes('/'));
  if (resource === undefined) return `${object.apiVersion} has no kind ${object.kind}`;
  const collection = `${base}${resource.namespaced ? `/namespaces/${object.metadata?.namespace ?? 'default'}` : ''}/${resource.name}`;
  const { code, body } = await http.post(`${collection}?dryRun=All&fieldValidation=Strict`, object);
  return code === 201 ? undefined : body.message;
}

await t.test('an unknown kind and an unknown field are refused', async (t) => {
  t.equal(await refusal({ apiVersion: 'v1', kind: 'Map' }), 'v1 has no kind Map');
  const misspelled = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'a' }, date: {} };
  t.match(await refusal(misspelled), /unknown field "date"/);
});

await t.test('every YAML example parses, and balsad accepts those that have a kind', async (t) => {
  t.ok(examples.some(({ at }) => at.startsWith('docs/guide/')));
  for (const { at, text } of examples)
    for (const { value, repeated } of readDocuments(text, at)) {
      t.strictSame(repeated, [], `${at}: no key is repeated`);
      const object = value as { apiVersion: string; kind: string } | null;
      if (object?.kind === undefined) continue;
      const parse = configurationFiles[object.kind];
      if (parse === undefined) t.equal(await refusal(object), undefined, `${at}: ${object.kind}`);
      else t.doesNotThrow(() => parse(text, at), `${at}: ${object.kind}`);
      // A later example's pod may name it.
      if (object.kind === 'RuntimeClass') await http.post('/apis/node.k8s.io/v1/runtimeclasses', object);
    }
});
