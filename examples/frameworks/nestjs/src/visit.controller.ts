import { Controller, Get } from '@nestjs/common';
import { getStore } from './store.js';

@Controller()
export class VisitController {
  @Get('visit')
  async visit() {
    const store = await getStore();
    const visits = await store.kv.increment('visits');
    await store.queue('mail').add(visits);
    return `visit v1 ${visits}`;
  }
}
