import type { Counter, Gauge, Histogram, Labels, Metrics } from '../ports/metrics.ts'

const noop: Counter & Gauge & Histogram = { add() {}, set() {}, observe() {} }

/** A Metrics implementation that discards everything. */
export const noMetrics: Metrics = { counter: () => noop, gauge: () => noop, histogram: () => noop }

/** Adds default labels to every instrument. An instrument's own label of the same name takes precedence. */
export function withLabels(metrics: Metrics, given: Labels): Metrics {
  return {
    counter: (name, help, labels) => metrics.counter(name, help, { ...given, ...labels }),
    gauge: (name, help, labels) => metrics.gauge(name, help, { ...given, ...labels }),
    histogram: (name, help, labels, buckets) => metrics.histogram(name, help, { ...given, ...labels }, buckets),
  }
}

/**
 * Counts a request that a server refused or ended because of a budget.
 *
 * @param limit the name of the limit's setting
 */
export function countRefusal(metrics: Metrics, limit: string): void {
  metrics.counter('heddle_requests_refused_total', 'Requests that a server refused or ended because of a limit.', { limit }).add()
}
