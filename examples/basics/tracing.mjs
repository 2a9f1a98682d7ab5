import { AsyncLocalStorage } from 'node:async_hooks';
import { tracingChannel } from 'node:diagnostics_channel';
import { context, SpanStatusCode, trace } from '@opentelemetry/api';
import {
  InMemorySpanExporter,
  SimpleSpanProcessor,
  TracerProvider,
} from '@opentelemetry/sdk-trace';
import { open } from 'quorate';

// An application has its own provider and exporter.
const exporter = new InMemorySpanExporter();
const tracer = new TracerProvider({
  spanProcessors: [new SimpleSpanProcessor({ exporter })],
}).getTracer('quorate');

const current = new AsyncLocalStorage();
for (const topic of ['call', 'lock', 'job', 'schedule']) {
  /** @type {any} */
  const channel = tracingChannel(`quorate.${topic}`);
  channel.start.bindStore(current, (event) => {
    const outer = current.getStore();
    const parent = outer?.isRecording() ? trace.setSpan(context.active(), outer) : context.active();
    event.span = tracer.startSpan(`${topic} ${event.operation ?? event.name}`, {}, parent);
    return event.span;
  });
  channel.error.subscribe(({ span }) => span.setStatus({ code: SpanStatusCode.ERROR }));
  channel.asyncEnd.subscribe(({ span }) => span.end());
}

const store = await open({ dir: './data' });
await store.lock('report', () => store.kv.get('totals'));

const names = exporter
  .getFinishedSpans()
  .filter((span) => !span.parentSpanContext)
  .map((span) => span.name);
console.log(names.slice(0, 2)); // => [ 'lock report', 'call get' ]
await store.close();
