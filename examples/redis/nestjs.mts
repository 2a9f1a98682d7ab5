import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Client, ClientStore } from 'quorate/client';

@Injectable()
export class Quorate {
  readonly store = new ClientStore(new Client({ endpoints: ['localhost:2379'] }));

  // This hook runs after the HTTP server has closed, unlike onModuleDestroy().
  async onApplicationShutdown() {
    await this.store.close();
  }
}

@Module({ providers: [Quorate], exports: [Quorate] })
export class QuorateModule {}

const app = await NestFactory.createApplicationContext(QuorateModule, { logger: false });
app.enableShutdownHooks();
console.log(await app.get(Quorate).store.kv.increment('starts')); // => 1
await app.close();
