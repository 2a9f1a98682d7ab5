/**
 * Runs `quorate backup list` with each source of credentials, against one mock of all Amazon's services. Prints who
 * signed, or the error.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { networkInterfaces, tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';

assert.deepEqual(Object.keys(networkInterfaces()), ['lo'], 'this program needs a network namespace of its own');

const PROGRAM = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));
const MOCK = 'http://127.0.0.1:8080';
const home = mkdtempSync(path.join(tmpdir(), 'quorate-aws-'));
const Expiration = new Date(Date.now() + 3_600_000).toISOString();
const grant = (AccessKeyId: string) => ({
  AccessKeyId,
  SecretAccessKey: 'secret',
  Token: 'session',
  SessionToken: 'session',
  Expiration,
  Version: 1,
});
const xml = (fields: object): string =>
  Object.entries(fields)
    .map(([name, value]) => `<${name}>${typeof value === 'object' ? xml(value) : value}</${name}>`)
    .join('');

const RESPONSES: Readonly<Record<string, string>> = {
  '/latest/api/token': 'token',
  '/latest/meta-data/iam/security-credentials/': 'role',
  '/latest/meta-data/iam/security-credentials/role': JSON.stringify(grant('instance')),
  '/agent': JSON.stringify(grant('container')),
  '/': xml({ AssumeRoleWithWebIdentityResponse: { AssumeRoleWithWebIdentityResult: { Credentials: grant('sts') } } }),
};
const DENIAL = xml({ ErrorResponse: { Error: { Type: 'Sender', Code: 'AccessDenied', Message: 'the-token' } } });

/** The access key of each request, if it is signed. */
let signers: (string | undefined)[] = [];
const server = createServer((request, response) => {
  signers.push(/Credential=(\w+)/.exec(request.headers.authorization ?? '')?.[1]);
  void text(request).then((body) =>
    body.includes('forbidden')
      ? response.writeHead(403).end(DENIAL)
      : response.end(RESPONSES[request.url ?? ''] ?? xml({ ListBucketResult: '' })),
  );
});
await once(server.listen(8080, '127.0.0.1'), 'listening');

async function list(...lines: string[]): Promise<string> {
  signers = [];
  writeFileSync(
    path.join(home, 'member.env'),
    ['QUORATE_BACKUP_URL=s3://bucket/a', 'QUORATE_BACKUP_KEY_FILE=none', ...lines].join('\n'),
  );
  const env = {
    PATH: process.env['PATH'],
    HOME: home,
    AWS_ENDPOINT_URL: MOCK,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: MOCK,
  };
  const words = [PROGRAM, 'backup', 'list', '--env-file', 'member.env'];
  const error = await new Promise<string>((resolve) =>
    execFile(process.execPath, words, { cwd: home, env }, (_, __, stderr) => resolve(stderr)),
  );
  return signers.at(-1) ?? `${signers.length} requests: ${error}`;
}

writeFileSync(path.join(home, 'token'), 'the-token');
writeFileSync(path.join(home, 'grant'), JSON.stringify(grant('process')));
writeFileSync(path.join(home, 'config'), '[profile backup]\ncredential_process = cat grant\n');
const ON = 'QUORATE_BACKUP_S3_AWS_SDK=true';
const role = (name: string): string => `AWS_WEB_IDENTITY_TOKEN_FILE=token\nAWS_ROLE_ARN=arn:aws:iam::1:role/${name}`;
process.stdout.write(
  JSON.stringify({
    unasked: await list(),
    instance: await list(ON),
    container: await list(ON, `AWS_CONTAINER_CREDENTIALS_FULL_URI=${MOCK}/agent`),
    irsa: await list(ON, role('backup')),
    process: await list(ON, 'AWS_CONFIG_FILE=config', 'AWS_PROFILE=backup'),
    denied: await list(ON, role('forbidden')),
    both: await list(ON, 'QUORATE_BACKUP_S3_CREDENTIALS_FILE=grant'),
  }),
);
server.close();
rmSync(home, { recursive: true });
