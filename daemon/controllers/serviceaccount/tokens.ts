import { unlessNotFound } from '../../apimachinery/api-error.ts';
import {
  accountNameAnnotation,
  accountUidAnnotation,
  legacyClaims,
  tokenSecretType,
} from '../../apimachinery/legacy-token.ts';
import type { Secret, ServiceAccount } from '../../apimachinery/types/core-v1.ts';
import { secrets, serviceaccounts } from '../../apimachinery/types/resources.ts';
import type { ControllerContext } from '../controller-context.ts';

const base64 = (text: string): string => Buffer.from(text).toString('base64');
const accountNameOf = ({ metadata }: Secret): string => metadata.annotations?.[accountNameAnnotation] ?? '';

/** Puts a token into each Secret that asks for one, and deletes those whose service account is gone. */
export function startTokensController(context: ControllerContext, workers: number): void {
  const { client } = context;
  const { signToken, rootCa } = context.settings;
  if (signToken === undefined) return;
  // Not from a cache: account and Secret mostly come from one file, a moment apart.
  const accountOf = (namespace: string, name: string) =>
    unlessNotFound(client.get(serviceaccounts, { namespace, name }));

  const queue = context.reconciler('serviceaccount_tokens_secret', workers, async (key) => {
    const secret = tokens.lister.get(key);
    if (secret === undefined || secret.metadata.deletionTimestamp !== undefined) return;
    const { namespace = '', name = '', uid = '', resourceVersion, annotations = {} } = secret.metadata;
    const account = await accountOf(namespace, accountNameOf(secret));
    const accountUid = account?.metadata.uid ?? '';
    if (account === undefined || (annotations[accountUidAnnotation] || accountUid) !== accountUid) {
      await unlessNotFound(client.delete(secrets, { namespace, name }, { preconditions: { uid, resourceVersion } }));
      return;
    }
    const { data = {} } = secret;
    if (data['token'] && data['namespace'] && data['ca.crt'] === base64(rootCa)) return;
    await client.update(secrets, {
      ...secret,
      metadata: { ...secret.metadata, annotations: { ...annotations, [accountUidAnnotation]: accountUid } },
      data: {
        ...data,
        'ca.crt': base64(rootCa),
        namespace: data['namespace'] || base64(namespace),
        token: data['token'] || base64(await signToken(legacyClaims(account, secret))),
      },
    });
  });

  const deleted = context.reconciler('serviceaccount_tokens_service', workers, async (key) => {
    const [namespace, accountName, name] = JSON.parse(key) as [string, string, string];
    const account = await accountOf(namespace, accountName);
    if (
      tokens.lister.get(`${namespace}/${name}`) !== undefined ||
      !account?.secrets?.some((each) => each.name === name)
    )
      return;
    await client.update(serviceaccounts, { ...account, secrets: account.secrets.filter((each) => each.name !== name) });
  });

  const enqueue = ({ metadata }: Secret): void => queue.add(`${metadata.namespace}/${metadata.name}`);
  const onDelete = (secret: Secret): void =>
    deleted.add(JSON.stringify([secret.metadata.namespace, accountNameOf(secret), secret.metadata.name]));
  const tokens = context.watch(
    secrets,
    { onAdd: enqueue, onUpdate: enqueue, onDelete },
    { fieldSelector: `type=${tokenSecretType}` },
  );
  const accountChanged = ({ metadata }: ServiceAccount): void => {
    for (const secret of tokens.lister.list()) {
      if (secret.metadata.namespace === metadata.namespace && accountNameOf(secret) === metadata.name) enqueue(secret);
    }
  };
  context.watch(serviceaccounts, { onUpdate: accountChanged, onDelete: accountChanged });
}
