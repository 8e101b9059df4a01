// The migrations of the store's content, which run in order when a leader begins.
//
// The store counts how many have run, so a restored snapshot gets those that it lacks. The count is
// raised after each migration, which must therefore be right if it runs twice, or is cut off. They
// run beside the API and the controllers: a webhook that is down may refuse their writes, and its
// pods need the scheduler.
import type { Logger } from '../lib/logger.ts';
import type { Store } from '../store/store.ts';
import type { MigrationContext } from './context.ts';

interface ObjectMigration {
  readonly name: string;
  readonly load: () => Promise<{ migrate(context: MigrationContext): Promise<void> }>;
}

/** Add a migration at the end, and remove none: the stored count is a position in this list. */
const objectMigrations: readonly ObjectMigration[] = [
  { name: 'rotation-secret', load: () => import('./rotation-secret.ts') },
  { name: 'etcd-users', load: () => import('./etcd-users.ts') },
  { name: 'local-path-expansion', load: () => import('./local-path-expansion.ts') },
];

const key = Buffer.from('/balsa/migrations');

const storeCount = (store: Store, count: number) => store.put({ key, value: Buffer.from(String(count)) });

/** For a new cluster, which has nothing to migrate. */
export async function skipObjectMigrations(store: Store): Promise<void> {
  await storeCount(store, objectMigrations.length);
}

export async function migrateObjects(context: MigrationContext, logger: Logger): Promise<void> {
  const { store } = context;
  let count = Number((await store.range({ key })).kvs[0]?.value.toString()) || 0;

  for (const { name, load } of objectMigrations.slice(count)) {
    await (await load()).migrate(context);
    await storeCount(store, ++count);
    logger.info({ migration: name }, 'a migration has run');
  }
}
