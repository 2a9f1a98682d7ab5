import sinon from 'sinon';
import { scenario } from './scenario.js';

const clock = sinon.useFakeTimers();
await scenario();
clock.restore();
console.log('passed');
