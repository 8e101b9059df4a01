import type { Permission, Role, User } from '../../../proto/generated/etcd/auth.ts';
import {
  AuthEnableResponse,
  AuthenticateRequest,
  AuthenticateResponse,
  AuthRoleAddRequest,
  AuthRoleDeleteRequest,
  AuthRoleGetRequest,
  AuthRoleGetResponse,
  AuthRoleGrantPermissionRequest,
  AuthRoleListResponse,
  AuthRoleRevokePermissionRequest,
  AuthStatusResponse,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserDeleteRequest,
  AuthUserGetRequest,
  AuthUserGetResponse,
  AuthUserGrantRoleRequest,
  AuthUserListResponse,
  AuthUserRevokeRoleRequest,
} from '../../../proto/generated/etcd/messages.ts';
import { Mutex } from '../../lib/mutex.ts';
import type { UnaryMethod } from '../../transport/grpc/server.ts';
import type { EmbeddedStore } from '../embedded/embedded-store.ts';
import type { AuthGate } from './auth-gate.ts';
import { type AuthChanges, authError, noPasswordUser, rootName, StaleRecords } from './auth-records.ts';
import { headerOf } from './header.ts';
import { hashPassword, passwordMatches } from './password.ts';
import type { ServiceMethods } from './services.ts';

/** The role `root` has this permission, whatever was granted to it. */
const everything: Permission = { permType: 2, key: Buffer.alloc(0), rangeEnd: Buffer.of(0) };

type Write = (changes: AuthChanges) => Promise<void>;
type KeyRange = Pick<Permission, 'key' | 'rangeEnd'>;
const isSameRange = (a: KeyRange, b: KeyRange) => a.key.equals(b.key) && a.rangeEnd.equals(b.rangeEnd);

type AuthContext = ReturnType<typeof authContext>;

/** The look-ups and permission checks that the methods share. */
function authContext(store: EmbeddedStore, gate: AuthGate) {
  const { records } = gate;
  const header = () => headerOf(store);

  const user = (name: string): User => {
    const found = records.user(name);
    if (found === undefined) throw authError('userNotFound');
    return found;
  };
  const role = (name: string): Role => {
    const found = records.role(name);
    if (found === undefined) throw authError('roleNotFound');
    return found;
  };
  /** Only the administrator, and on the newest records. */
  const asAdmin =
    (method: UnaryMethod): UnaryMethod =>
    async (request, caller) => {
      await store.thread.confirmRead();
      gate.admin(caller);
      return method(request, caller);
    };
  const changing = new Mutex();
  /**
   * Wraps a method that changes the records. Changes run one at a time: each follows from the records before it. Their
   * responses all consist of the header, and so have the same encoding.
   */
  const change = (method: (request: Buffer, write: Write) => Promise<void>): UnaryMethod => {
    const tried: UnaryMethod = async (request, caller) => {
      await store.thread.confirmRead();
      const basis = records.basis();
      gate.admin(caller);
      try {
        await method(request, (changes) => records.change(changes, basis));
        return AuthEnableResponse.encode({ header: header() }).finish();
      } catch (error) {
        // A concurrent change through another member came first, so this one is retried.
        if (error instanceof StaleRecords) return tried(request, caller);
        throw error;
      }
    };
    return (request, caller) => changing.run(() => tried(request, caller));
  };
  return { store, gate, records, header, user, role, asAdmin, change };
}

function authenticationMethods({ store, records, header, asAdmin, change }: AuthContext): Record<string, UnaryMethod> {
  return {
    AuthEnable: change(async (_request, write) => {
      if (!records.enabled()) {
        const root = records.user(rootName);
        if (root === undefined) throw authError('rootUserNotExist');
        if (!root.roles.includes(rootName)) throw authError('rootRoleNotExist');
        await write({ enabled: true });
      }
    }),
    AuthDisable: change(async (_request, write) => {
      if (records.enabled()) await write({ enabled: false });
    }),
    AuthStatus: asAdmin(async () => {
      const [enabled, authRevision] = [records.enabled(), records.revision()];
      return AuthStatusResponse.encode({ header: header(), enabled, authRevision }).finish();
    }),
    Authenticate: async (request) => {
      await store.thread.confirmRead();
      if (!records.enabled()) throw authError('notEnabled');
      const { name, password } = AuthenticateRequest.decode(request);
      const found = records.user(name);
      if (found?.options?.noPassword) throw noPasswordUser;
      if (found === undefined || !(await passwordMatches(found.password, password))) throw authError('authFailed');
      return AuthenticateResponse.encode({ header: header(), token: await records.issueToken(found) }).finish();
    },
  };
}

function userMethods(context: AuthContext): Record<string, UnaryMethod> {
  const { store, gate, records, header, user, role, asAdmin, change } = context;
  return {
    UserAdd: change(async (request, write) => {
      const { name, password, options } = AuthUserAddRequest.decode(request);
      if (name === '') throw authError('userEmpty');
      if (records.user(name) !== undefined) throw authError('userExists');
      const noPassword = options?.noPassword === true;
      const hash = noPassword ? Buffer.alloc(0) : await hashPassword(password);
      await write({
        users: [{ name: Buffer.from(name), password: hash, roles: [], options: { noPassword } }],
      });
    }),
    UserGet: async (request, caller) => {
      await store.thread.confirmRead();
      const { name } = AuthUserGetRequest.decode(request);
      // Everybody may look at themselves.
      if (gate.user(caller) !== name) gate.admin(caller);
      return AuthUserGetResponse.encode({ header: header(), roles: [...user(name).roles] }).finish();
    },
    UserList: asAdmin(async () => {
      const users = records.users().map(({ name }) => name.toString());
      return AuthUserListResponse.encode({ header: header(), users }).finish();
    }),
    UserDelete: change(async (request, write) => {
      const { name } = AuthUserDeleteRequest.decode(request);
      if (records.enabled() && name === rootName) throw authError('invalidManagement');
      user(name);
      await write({ deletedUsers: [name] });
    }),
    UserChangePassword: change(async (request, write) => {
      const { name, password } = AuthUserChangePasswordRequest.decode(request);
      const found = user(name);
      const hash = found.options?.noPassword ? Buffer.alloc(0) : await hashPassword(password);
      await write({ users: [{ ...found, password: hash }] });
    }),
    UserGrantRole: change(async (request, write) => {
      const { user: name, role: granted } = AuthUserGrantRoleRequest.decode(request);
      const found = user(name);
      if (granted !== rootName) role(granted);
      if (!found.roles.includes(granted)) {
        await write({ users: [{ ...found, roles: [...found.roles, granted].sort() }] });
      }
    }),
    UserRevokeRole: change(async (request, write) => {
      const { name, role: revoked } = AuthUserRevokeRoleRequest.decode(request);
      if (records.enabled() && name === rootName && revoked === rootName) throw authError('invalidManagement');
      const found = user(name);
      if (!found.roles.includes(revoked)) throw authError('roleNotGranted');
      await write({ users: [{ ...found, roles: found.roles.filter((each) => each !== revoked) }] });
    }),
  };
}

function roleMethods(context: AuthContext): Record<string, UnaryMethod> {
  const { store, gate, records, header, user, role, asAdmin, change } = context;
  return {
    RoleAdd: change(async (request, write) => {
      const { name } = AuthRoleAddRequest.decode(request);
      if (name === '') throw authError('roleEmpty');
      if (records.role(name) !== undefined) throw authError('roleExists');
      await write({ roles: [{ name: Buffer.from(name), keyPermission: [] }] });
    }),
    RoleGet: async (request, caller) => {
      await store.thread.confirmRead();
      const { role: name } = AuthRoleGetRequest.decode(request);
      const own = gate.user(caller);
      if (own !== undefined && !user(own).roles.includes(name)) gate.admin(caller);
      const known = role(name).keyPermission;
      const perm = name === rootName ? [everything] : known;
      return AuthRoleGetResponse.encode({ header: header(), perm }).finish();
    },
    RoleList: asAdmin(async () => {
      const roles = records.roles().map(({ name }) => name.toString());
      return AuthRoleListResponse.encode({ header: header(), roles }).finish();
    }),
    RoleDelete: change(async (request, write) => {
      const { role: name } = AuthRoleDeleteRequest.decode(request);
      if (records.enabled() && name === rootName) throw authError('invalidManagement');
      role(name);
      const users = records
        .users()
        .filter(({ roles }) => roles.includes(name))
        .map((each) => ({ ...each, roles: each.roles.filter((other) => other !== name) }));
      await write({ deletedRoles: [name], users });
    }),
    RoleGrantPermission: change(async (request, write) => {
      const { name, perm } = AuthRoleGrantPermissionRequest.decode(request);
      if (perm === undefined) throw authError('permissionNotGiven');
      const found = role(name);
      const others = found.keyPermission.filter((each) => !isSameRange(each, perm));
      const keyPermission = [...others, perm].sort((a, b) => Buffer.compare(a.key, b.key));
      await write({ roles: [{ ...found, keyPermission }] });
    }),
    RoleRevokePermission: change(async (request, write) => {
      const { role: name, ...range } = AuthRoleRevokePermissionRequest.decode(request);
      const found = role(name);
      const keyPermission = found.keyPermission.filter((each) => !isSameRange(each, range));
      if (keyPermission.length === found.keyPermission.length) throw authError('permissionNotGranted');
      await write({ roles: [{ ...found, keyPermission }] });
    }),
  };
}

export function authMethods(store: EmbeddedStore, gate: AuthGate): ServiceMethods {
  const context = authContext(store, gate);
  return { unary: { ...authenticationMethods(context), ...userMethods(context), ...roleMethods(context) } };
}
