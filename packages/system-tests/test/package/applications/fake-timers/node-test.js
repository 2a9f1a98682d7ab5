import { mock } from 'node:test';
import { scenario } from './scenario.js';

mock.timers.enable();
await scenario();
mock.timers.reset();
console.log('passed');
