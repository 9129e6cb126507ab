// OpenTelemetry's own SDK and exporters, which the command loads only if a variable names a collector.

import process from 'node:process'
import { setTimeout } from 'node:timers/promises'
import { transactionSampler } from '@heddle/sdk/host'
import { context, DiagLogLevel, diag, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { defaultResource, detectResources, envDetector, resourceFromAttributes } from '@opentelemetry/resources'
import { BatchSpanProcessor, type Sampler, SamplingDecision, TracerProvider } from '@opentelemetry/sdk-trace'
import type { Output } from './output.ts'

const EXPORTERS = new Map([
  ['http/protobuf', async () => new (await import('@opentelemetry/exporter-trace-otlp-proto')).OTLPTraceExporter()],
  ['http/json', async () => new (await import('@opentelemetry/exporter-trace-otlp-http')).OTLPTraceExporter()],
  ['grpc', async () => new (await import('@opentelemetry/exporter-trace-otlp-grpc')).OTLPTraceExporter()],
] as const)

/** How long the end of a command waits for the collector. */
const FLUSH_TIMEOUT_MS = 2_000
const WARNING_INTERVAL_MS = 600_000

/** Starts exporting spans. The returned function sends the rest, and resolves with whether the collector has taken them in time. */
export async function exportSpans(output: Output): Promise<() => Promise<boolean>> {
  const { env } = process
  const protocol = env.OTEL_EXPORTER_OTLP_TRACES_PROTOCOL?.trim() || env.OTEL_EXPORTER_OTLP_PROTOCOL?.trim() || 'http/protobuf'
  const createExporter = EXPORTERS.get(protocol as 'grpc')
  if (createExporter === undefined) {
    output.log(`warning: no spans are exported, because the OTLP protocol is none of ${[...EXPORTERS.keys()].join(', ')}`)
    return async () => true
  }
  const rate = Number(env.OTEL_TRACES_SAMPLER_ARG ?? 0)
  if (!(rate >= 0 && rate <= 1))
    output.log('warning: all transactions are sampled, because OTEL_TRACES_SAMPLER_ARG is no number from 0 to 1')
  warnOfLosses(output)
  const scheduledDelayMillis = Number(env.OTEL_BSP_SCHEDULE_DELAY) || 5_000
  const maxQueueSize = Number(env.OTEL_BSP_MAX_QUEUE_SIZE) || 2_048
  const provider = new TracerProvider({
    sampler: sampler(),
    resource: defaultResource()
      .merge(resourceFromAttributes({ 'service.name': 'heddle' }))
      .merge(detectResources({ detectors: [envDetector] })),
    spanProcessors: [new BatchSpanProcessor({ exporter: await createExporter(), scheduledDelayMillis, maxQueueSize })],
  })
  context.setGlobalContextManager(new AsyncLocalStorageContextManager())
  trace.setGlobalTracerProvider(provider)
  return () => {
    const flushed = provider.shutdown().then(
      () => true,
      () => false,
    )
    return Promise.race([flushed, setTimeout(FLUSH_TIMEOUT_MS, false, { ref: false })])
  }
}

function warnOfLosses(output: Output): void {
  let warnedAt = Number.NEGATIVE_INFINITY
  const warn = (): void => {
    if (performance.now() - warnedAt < WARNING_INTERVAL_MS) return
    warnedAt = performance.now()
    output.log('warning: spans were lost; check the OpenTelemetry collector and the OTEL_* variables')
  }
  diag.setLogger({ error: warn, warn, info() {}, debug() {}, verbose() {} }, DiagLogLevel.ERROR)
}

/** A node has sampled its own spans already. Those of a client follow the same rule, because REST makes them for any caller's trace. */
function sampler(): Sampler {
  const isSampled = transactionSampler()
  return {
    shouldSample(_context, _traceId, _name, _kind, attributes) {
      const isRecorded = 'heddle.node' in attributes || isSampled(String(attributes['heddle.transaction.id']))
      return { decision: isRecorded ? SamplingDecision.RECORD_AND_SAMPLED : SamplingDecision.NOT_RECORD }
    },
  }
}
