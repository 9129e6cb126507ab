/** The labels that distinguish metrics with the same name. */
export type Labels = Readonly<Record<string, string>>

/** A value that only increases. */
export interface Counter {
  add(value?: number): void
}
/** A value that can increase and decrease. */
export interface Gauge {
  set(value: number): void
}
/** A distribution of observed values, counted in buckets. */
export interface Histogram {
  /** Records a value. Following Prometheus conventions, durations are in seconds and sizes in bytes. */
  observe(value: number): void
}

/** A node's metrics registry. Repeated calls with the same name and labels return the same metric. */
export interface Metrics {
  counter(name: string, help: string, labels?: Labels): Counter
  gauge(name: string, help: string, labels?: Labels): Gauge
  histogram(name: string, help: string, labels?: Labels, buckets?: readonly number[]): Histogram
}
