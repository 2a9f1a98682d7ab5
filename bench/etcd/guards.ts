/** Sets up TLS and user authentication in the same way for Quorate and etcd. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import {
  AuthEnableRequest,
  AuthenticateRequest,
  AuthenticateResponse,
  AuthRoleAddRequest,
  AuthRoleGrantPermissionRequest,
  AuthUserAddRequest,
  AuthUserGrantRoleRequest,
} from '@quorate/proto';
import { makeCertificate } from '@quorate/replica/tls';
import { untilDone } from './cluster.js';

export interface Guards {
  /** Whether clients and members connect over TLS. Members also check each other's certificates. */
  readonly tls: boolean;
  /** Whether the benchmark authenticates as a user with read and write access to all keys. */
  readonly users: boolean;
}

export const UNGUARDED: Guards = { tls: false, users: false };

/** Parses `tls`, `users` or `tls,users`. */
export function guardsOf(list: string): Guards {
  const names = new Set(list.split(',').filter((name) => name !== ''));
  const guards = { tls: names.delete('tls'), users: names.delete('users') };
  if (names.size > 0) throw new Error(`--with takes tls and users, not ${[...names].join(',')}`);
  return guards;
}

/** Writes certificates into the folder, and returns etcd's flags for them. */
export function tlsFlags(folder: string): Readonly<Record<string, string>> {
  const ca = makeCertificate({ commonName: 'bench', use: 'ca', days: 2 });
  const { cert, key } = makeCertificate({ commonName: 'member', use: 'server', days: 2, hosts: ['127.0.0.1'] }, ca);
  const [caFile, certFile, keyFile] = Object.entries({ 'ca.crt': ca.cert, 'member.crt': cert, 'member.key': key }).map(
    ([name, content]) => {
      const file = path.join(folder, name);
      writeFileSync(file, content);
      return file;
    },
  ) as [string, string, string];
  return {
    'cert-file': certFile,
    'key-file': keyFile,
    'peer-cert-file': certFile,
    'peer-key-file': keyFile,
    'peer-trusted-ca-file': caFile,
    'peer-client-cert-auth': 'true',
  };
}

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
