/**
 * Runs a real S3 server, SeaweedFS, which checks signatures. It listens on loopback only and sends no telemetry. A
 * start takes half a second of CPU time but 18 s of waiting, so the tests of a file should share one server, each with
 * its own prefix.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type BackupTarget, openArchive } from '@quorate/backup';
import { skipWithout } from '../common/tools.js';
import { waitUntil } from '../common/waiting.js';
import { freePorts } from '../processes/free-ports.js';
import { ProcessMember, removeFolderOnExit, removeTemporaryFolder } from '../processes/process-member.js';

const PROGRAM = 'weed';
const BUCKET = 'backups';
const SERVICES = ['s3', 'master', 'volume', 'filer'];
const START_TIMEOUT_MS = 90_000;
const LOG_LINES = 40;

/** The `skip` option for a test that needs the server. */
export const SKIP_WITHOUT_S3: string | false = skipWithout(PROGRAM);

export interface S3Access {
  readonly endpoint: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

export interface S3Server {
  /** The option `s3` of a backup. */
  readonly s3: S3Access;
  /** The settings with which a member reaches this S3 server. */
  readonly env: Readonly<Record<string, string>>;
  /** Returns the backup URL of a prefix in the server's one bucket. */
  url(prefix: string): string;
  /** The server's process, which a test may pause and resume. */
  readonly process: ProcessMember;
  stop(): Promise<void>;
}

function url(prefix: string): string {
  return `s3://${BUCKET}/${prefix}`;
}

function command(ports: readonly number[]): string[] {
  return [
    PROGRAM,
    '-logtostderr',
    'server',
    '-dir=.',
    '-ip=127.0.0.1',
    '-ip.bind=127.0.0.1',
    '-master.telemetry=false',
    '-master.peers=none',
    '-volume.max=32',
    '-volume.minFreeSpace=0',
    '-filer.localSocket=filer.sock',
    '-s3',
    '-s3.config=s3.json',
    '-s3.localSocket=s3.sock',
    '-s3.port.iceberg=0',
    ...SERVICES.flatMap((name, at) => [`-${name}.port=${ports[2 * at]}`, `-${name}.port.grpc=${ports[2 * at + 1]}`]),
  ];
}

/** Resolves once the bucket accepts uploads without delay. */
async function prepare(filerPort: number | undefined, target: BackupTarget): Promise<boolean> {
  // Create the bucket as a directory through SeaweedFS's filer, which needs no signed request.
  await (await fetch(`http://127.0.0.1:${filerPort}/buckets/${BUCKET}/`, { method: 'POST' })).arrayBuffer();
  const { bucket } = await openArchive(target);
  // After its first file, SeaweedFS 4.18 holds up all puts until it has run for 15 s. No flag shortens that.
  for (const name of ['first', 'second']) await bucket.put(name, Uint8Array.of(1));
  return true;
}

/** The caller must call stop(). */
export async function startS3Server(): Promise<S3Server> {
  const ports = await freePorts(2 * SERVICES.length);
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-s3-'));
  removeFolderOnExit(folder);

  const address = `127.0.0.1:${ports[0]}`;
  const s3 = { endpoint: `http://${address}`, accessKeyId: 'quorate-tests', secretAccessKey: 'secret/of+the-tests' };
  const credentials = [{ accessKey: s3.accessKeyId, secretKey: s3.secretAccessKey }];
  const identities = [{ name: 'tests', credentials, actions: ['Read', 'Write', 'List'] }];
  writeFileSync(path.join(folder, 's3.json'), JSON.stringify({ identities }));
  mkdirSync(path.join(folder, 'home'));

  const server = new ProcessMember({
    name: PROGRAM,
    address,
    peerAddress: address,
    dataDirectory: folder,
    command: command(ports),
    workingFolder: folder,
    env: {
      // The user's own configuration could add listeners.
      HOME: path.join(folder, 'home'),
      // One volume is enough, and is ready sooner than the usual seven.
      WEED_MASTER_VOLUME_GROWTH_COPY_1: '1',
    },
  });

  const stop = async (): Promise<void> => {
    await server.kill();
    removeTemporaryFolder(folder);
    // SeaweedFS always puts these sockets in /tmp, so remove them separately.
    for (const [at, name] of SERVICES.entries()) {
      rmSync(`/tmp/seaweedfs-${name}-grpc-${ports[2 * at + 1]}.sock`, { force: true });
    }
  };

  server.start();
  try {
    const target = { url: url('start'), keyFile: 'none', s3 };
    await waitUntil(() => prepare(ports[2 * SERVICES.indexOf('filer')], target), 'the S3 server takes a file', {
      timeoutMs: START_TIMEOUT_MS,
      evidence: () => server.logText(LOG_LINES),
    });
  } catch (error) {
    await stop();
    throw error;
  }

  const env = {
    QUORATE_BACKUP_S3_ENDPOINT: s3.endpoint,
    QUORATE_BACKUP_S3_ACCESS_KEY_ID: s3.accessKeyId,
    QUORATE_BACKUP_S3_SECRET_ACCESS_KEY: s3.secretAccessKey,
  };
  return { s3, env, url, process: server, stop };
}
