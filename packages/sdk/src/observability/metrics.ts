import type { Counter, Gauge, Histogram, Labels, Metrics } from '@heddle/api/utilities'
import type { Registry } from 'prom-client'

/** In-memory metrics for tests, which can be read by name and labels. */
export class MemoryMetrics implements Metrics {
  private readonly values = new Map<string, number>()
  private readonly observations = new Map<string, number[]>()

  counter(name: string, _help: string, labels?: Labels): Counter {
    const key = instrumentKey(name, labels)
    return { add: (value = 1) => void this.values.set(key, (this.values.get(key) ?? 0) + value) }
  }

  gauge(name: string, _help: string, labels?: Labels): Gauge {
    const key = instrumentKey(name, labels)
    return { set: (value) => void this.values.set(key, value) }
  }

  histogram(name: string, _help: string, labels?: Labels): Histogram {
    const key = instrumentKey(name, labels)
    return {
      observe: (value) => {
        const observed = this.observations.get(key) ?? []
        // Keep only the latest thousand values, so that a long test uses bounded memory.
        if (observed.length >= 1000) observed.shift()
        observed.push(value)
        this.observations.set(key, observed)
      },
    }
  }

  /** Returns the value of a counter or gauge, or undefined if it was never updated. */
  value(name: string, labels?: Labels): number | undefined {
    return this.values.get(instrumentKey(name, labels))
  }

  /** Returns the most recent values observed by a histogram. */
  observed(name: string, labels?: Labels): readonly number[] {
    return this.observations.get(instrumentKey(name, labels)) ?? []
  }
}

export interface PrometheusMetrics extends Metrics {
  /** Returns the metrics in the Prometheus text format. */
  text(): Promise<string>
  readonly contentType: string
}

/** The default buckets for durations in seconds, from 100 microseconds to 10 seconds. */
const BUCKETS = [0.0001, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

/**
 * Returns Prometheus metrics backed by prom-client, which is loaded on the first call. Instruments with the same name
 * must have the same label names. `shared` labels are added to every instrument, and `process` adds the memory, CPU and
 * event loop metrics of the process.
 */
export async function prometheusMetrics(options: { shared?: Labels; process?: boolean } = {}): Promise<PrometheusMetrics> {
  const client = await import('prom-client')
  const { Counter, Gauge, Histogram } = client.default ?? client
  const registry: Registry = new (client.default ?? client).Registry()
  if (options.shared !== undefined) registry.setDefaultLabels(options.shared)
  if (options.process === true) (client.default ?? client).collectDefaultMetrics({ register: registry })
  const counters = new Map<string, Counter>()
  const gauges = new Map<string, Gauge>()
  const histograms = new Map<string, Histogram>()
  const settings = (name: string, help: string, labels: Labels = {}) => ({
    name,
    help,
    labelNames: Object.keys(labels),
    registers: [registry],
  })
  const cached = <T>(cache: Map<string, T>, name: string, labels: Labels | undefined, create: () => T): T => {
    const key = instrumentKey(name, labels)
    let instrument = cache.get(key)
    if (instrument === undefined) {
      instrument = create()
      cache.set(key, instrument)
    }
    return instrument
  }
  return {
    contentType: registry.contentType,
    text: () => registry.metrics(),
    counter: (name, help, labels) =>
      cached(counters, name, labels, () => {
        const known = registry.getSingleMetric(name) as InstanceType<typeof Counter> | undefined
        const child = (known ?? new Counter(settings(name, help, labels))).labels(labels ?? {})
        return { add: (value) => child.inc(value) }
      }),
    gauge: (name, help, labels) =>
      cached(gauges, name, labels, () => {
        const known = registry.getSingleMetric(name) as InstanceType<typeof Gauge> | undefined
        const child = (known ?? new Gauge(settings(name, help, labels))).labels(labels ?? {})
        return { set: (value) => child.set(value) }
      }),
    histogram: (name, help, labels, buckets) =>
      cached(histograms, name, labels, () => {
        const known = registry.getSingleMetric(name) as InstanceType<typeof Histogram> | undefined
        const all = { ...settings(name, help, labels), buckets: [...(buckets ?? BUCKETS)] }
        const child = (known ?? new Histogram(all)).labels(labels ?? {})
        return { observe: (value) => child.observe(value) }
      }),
  }
}

function instrumentKey(name: string, labels: Labels = {}): string {
  return JSON.stringify([name, ...Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1))])
}
