import { createRequestHandler } from '@react-router/express';
import express from 'express';
import * as build from './build/server/index.js';

const { getStore } = build.entry.module;
const app = express().use(express.static('build/client'), createRequestHandler({ build }));
const server = app.listen(Number(process.env.PORT ?? 3000), process.env.HOST ?? 'localhost');
getStore.start();

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => server.close(() => getStore.close().then(() => process.exit())));
}
