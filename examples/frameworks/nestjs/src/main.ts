import { Module, type OnApplicationShutdown } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { getStore } from './store.js';
import { VisitController } from './visit.controller.js';

@Module({ controllers: [VisitController] })
class AppModule implements OnApplicationShutdown {
  async onApplicationShutdown() {
    await getStore.close();
  }
}

const app = await NestFactory.create(AppModule);
app.enableShutdownHooks();
await app.listen(process.env.PORT ?? 3000, process.env.HOST ?? 'localhost');
getStore.start();

const stop = () => getStore.close().then(() => process.exit());
// A proxy or a stream may keep its connection, and so delay the shutdown hook.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => setTimeout(stop, 5_000));
