import type { ApiClient } from '../client/api-client.ts';
import type { LivePki } from '../pki/live-pki.ts';
import type { Store } from '../store/store.ts';

/** The leader's means for a migration of objects. */
export interface MigrationContext {
  /** May do everything, for as long as this server leads. */
  readonly client: ApiClient;
  readonly store: Store;
  readonly pki: LivePki;
}
