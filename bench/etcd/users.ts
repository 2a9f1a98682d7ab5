/** Sets up user authentication in the same way for Quorate and etcd. */
import {
  AuthEnableRequest,
  AuthenticateRequest,
  AuthenticateResponse,
  AuthRoleAddRequest,
  AuthRoleGrantPermissionRequest,
  AuthUserAddRequest,
  AuthUserGrantRoleRequest,
} from '@quorate/proto';
import { untilDone } from './cluster.js';

const PASSWORD = 'bench';

/** Adds users, enables authentication, and returns the token of a user who may read and write all keys. */
export async function loginAsNewUser(origin: string): Promise<string> {
  const call = (method: string, message: Uint8Array): Promise<Uint8Array> =>
    untilDone(origin, `/etcdserverpb.Auth/${method}`, message);

  const everything = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0), permType: 'READWRITE' } as const;
  await call('RoleAdd', AuthRoleAddRequest.encode({ name: 'loads' }));
  await call('RoleGrantPermission', AuthRoleGrantPermissionRequest.encode({ name: 'loads', perm: everything }));

  for (const [name, role] of [
    ['root', 'root'],
    ['loader', 'loads'],
  ] as const) {
    await call('UserAdd', AuthUserAddRequest.encode({ name, password: PASSWORD }));
    await call('UserGrantRole', AuthUserGrantRoleRequest.encode({ user: name, role }));
  }

  await call('AuthEnable', AuthEnableRequest.encode({}));
  const login = AuthenticateRequest.encode({ name: 'loader', password: PASSWORD });
  return AuthenticateResponse.decode(await call('Authenticate', login)).token;
}
