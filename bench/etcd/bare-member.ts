/**
 * The least that a replicated store in Node.js must do, for lone-requests.ts. It has no HTTP, no Raft and no store.
 *
 *     node bare-member.js FOLDER [FOLLOWER_PORT ...]
 *
 * The process prints its port, and is the leader if it is given followers. The first byte of a message is 1 for a write
 * and 0 for a read. The second byte is the call's number. A write is answered once the leader and one follower have
 * synced it. A read asks one follower.
 */
import { constants, fsyncSync, openSync, writeSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import path from 'node:path';

const HOST = '127.0.0.1';
const LOG_BYTES = 1024 * 1024;
const NO_CALL = -1;

const [folder = '', ...ports] = process.argv.slice(2);
const log = openSync(path.join(folder, `${process.pid}.log`), constants.O_CREAT | constants.O_RDWR | constants.O_DSYNC);
// The file is filled in advance, as the logs of Quorate and etcd are. A sync then has no metadata to write.
writeSync(log, Buffer.alloc(LOG_BYTES));
fsyncSync(log);
let offset = 0;
let client: Socket | undefined;
let awaited = NO_CALL;

function append(message: Buffer): void {
  offset += writeSync(log, message, 0, message.length, offset);
}

const followers = ports.map((port) =>
  connect({ port: Number(port), host: HOST, noDelay: true }).on('data', (answer: Buffer) => {
    if (answer[1] !== awaited) return;
    awaited = NO_CALL;
    client?.write(answer);
  }),
);

function follow(socket: Socket, message: Buffer): void {
  if (message[0] === 1) append(message);
  socket.write(message.subarray(0, 2));
}

function lead(socket: Socket, message: Buffer): void {
  client = socket;
  awaited = message[1] ?? NO_CALL;
  if (message[0] === 1) {
    for (const follower of followers) follower.write(message);
    append(message);
  } else {
    followers[0]?.write(message);
  }
}

const handle = followers.length > 0 ? lead : follow;
const server = createServer({ noDelay: true }, (socket) => {
  socket.on('data', (message: Buffer) => handle(socket, message)).on('error', () => {});
});
server.listen(0, HOST, () => console.log((server.address() as AddressInfo).port));
