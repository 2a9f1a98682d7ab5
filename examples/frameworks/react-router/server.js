import { createRequestHandler } from '@react-router/express';
import express from 'express';
import * as build from './build/server/index.js';

const { getStore } = build.entry.module;
const app = express().use(express.static('build/client'), createRequestHandler({ build }));
const server = app.listen(Number(process.env.PORT ?? 3000), process.env.HOST ?? 'localhost');
getStore.start();

function stop() {
  server.closeAllConnections();
  void getStore.close().then(() => process.exit());
}
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => {
    server.close(stop);
    setTimeout(stop, 5_000); // a proxy or a stream may keep its connection for ever
  });
}
