// Builds before 0.1.0 kept the users and roles of the store's etcd API in JSON of their own.
import { MetaUpdate } from '../../proto/generated/balsa/store/store.ts';
import { Role, User } from '../../proto/generated/etcd/auth.ts';
import { EmbeddedStore } from '../store/embedded/embedded-store.ts';
import {
  earlierState,
  enabledKey,
  type Records,
  revisionKey,
  rolePrefix,
  userPrefix,
} from '../store/etcd/auth-layout.ts';
import type { MigrationContext } from './context.ts';

interface EarlierUser {
  readonly name: string;
  /** See `passwordMatches`; empty: known by certificate only. */
  readonly password: string;
  readonly roles: readonly string[];
}
interface EarlierRole {
  readonly name: string;
  /** Keys in base64. */
  readonly permissions: readonly { readonly type: 0 | 1 | 2; readonly key: string; readonly rangeEnd: string }[];
}

const earlierUserPrefix = 'auth/user/';
const earlierRolePrefix = 'auth/role/';

/** The earlier records as they are kept now; undefined: there are none, or they have been carried over. */
function carriedOver(records: Records): MetaUpdate | undefined {
  const state = earlierState(records);
  if (state === undefined || records.getMeta(revisionKey) !== undefined) return undefined;
  const read = <T>(prefix: string) => records.scanMeta(prefix).map(([, value]): T => JSON.parse(value.toString()) as T);
  const revision = Buffer.alloc(8);
  revision.writeBigUInt64BE(BigInt(state.revision));
  return {
    puts: [
      { key: revisionKey, value: revision },
      { key: enabledKey, value: Buffer.of(state.enabled ? 1 : 0) },
      ...read<EarlierUser>(earlierUserPrefix).map(({ name, password, roles }) => {
        const options = { noPassword: password === '' };
        const user = User.encode({
          name: Buffer.from(name),
          password: Buffer.from(password),
          roles: [...roles],
          options,
        });
        return { key: `${userPrefix}${name}`, value: Buffer.from(user.finish()) };
      }),
      ...read<EarlierRole>(earlierRolePrefix).map(({ name, permissions }) => {
        const keyPermission = permissions.map(({ type, key, rangeEnd }) => ({
          permType: type,
          key: Buffer.from(key, 'base64'),
          rangeEnd: Buffer.from(rangeEnd, 'base64'),
        }));
        const role = Role.encode({ name: Buffer.from(name), keyPermission });
        return { key: `${rolePrefix}${name}`, value: Buffer.from(role.finish()) };
      }),
    ],
    deletes: [],
    expected: { key: revisionKey, value: Buffer.alloc(0) },
  };
}

export async function migrate({ store }: Pick<MigrationContext, 'store'>): Promise<void> {
  if (!(store instanceof EmbeddedStore)) return;
  // By then all that was committed is applied.
  await store.thread.confirmRead();
  const update = carriedOver(store.native);
  if (update !== undefined) await store.write('meta', MetaUpdate.encode(update).finish());
}
