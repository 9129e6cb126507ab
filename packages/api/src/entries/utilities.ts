// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/utilities`: the environment, errors, concurrency, files and codecs, for plugins of any kind.

export { backoffDelay, withJitter } from '../concurrency/backoff.ts'
export { BoundedMap } from '../concurrency/bounded-map.ts'
export { EvictingPool } from '../concurrency/evicting-pool.ts'
export { FairPool, type Lease } from '../concurrency/fair-pool.ts'
export { anonymous, FairQueue, type Tenant } from '../concurrency/fair-queue.ts'
export { type InFlightHandle, InFlightMap, InFlightSet } from '../concurrency/in-flight.ts'
export { KeyedMutex } from '../concurrency/keyed-mutex.ts'
export { microtask } from '../concurrency/microtask.ts'
export { Mutex } from '../concurrency/mutex.ts'
export { sleep } from '../concurrency/sleep.ts'
export type { Timers } from '../concurrency/timers.ts'
export { Waiters } from '../concurrency/waiters.ts'
export { scaledToMemory } from '../config/memory-limit.ts'
export { openFileLimit } from '../config/open-file-limit.ts'
export { type ManualClock, manualClock, realClock, systemClock } from '../environment/clock.ts'
export { writeLogLine } from '../environment/log-stream.ts'
export { noMetrics } from '../environment/metrics-decorators.ts'
export { seededRandom, systemRandom } from '../environment/random.ts'
export { silentLogger } from '../environment/silent-logger.ts'
export { ByteReader, ByteWriter, MalformedError } from '../files/byte-codec.ts'
export { durableMarkPath, type MarkedFile, removeMarkedFile, withDurableMark } from '../files/durable-mark.ts'
export {
  asBuffer,
  classifyTail,
  type Frame,
  type FrameHeader,
  type FrameLayout,
  MAX_FRAME_BODY_BYTES,
  readFrame,
  repairTail,
  scanFrames,
  type TailState,
} from '../files/frame-scanner.ts'
export { readAtMost } from '../files/read-at-most.ts'
export { readFile } from '../files/read-file.ts'
export {
  createSegmentFile,
  displayPath,
  openSegmentFile,
  SEGMENT_HEADER_BYTES,
  type SegmentFile,
  type SegmentFormat,
  type SegmentHeader,
} from '../files/segment-file.ts'
export { decodePem, decodeText } from '../files/text.ts'
export type { Address } from '../model/address.ts'
export type { Duty, ErrorData, ErrorEntry } from '../model/errors.ts'
export { type ErrorFamily, errorCatalog, errorFamily, HeddleError, messageOf } from '../model/errors.ts'
export { plainTextProblem } from '../model/plain-text.ts'
export { type Clock, MAX_TIMER_MS, type Timer } from '../ports/clock.ts'
export type { Disk, DiskFile, OpenOptions } from '../ports/disk.ts'
export { DiskError } from '../ports/disk-errors.ts'
export type { Environment } from '../ports/environment.ts'
export type { Awaitable, Lifecycle } from '../ports/lifecycle.ts'
export type { Logger, LogLevel } from '../ports/logger.ts'
export type { Counter, Gauge, Histogram, Labels, Metrics } from '../ports/metrics.ts'
export {
  definePlugin,
  type LocalNodes,
  type OptionsSchema,
  PLUGIN_API,
  type Plugin,
  type PluginContext,
  type PluginFactory,
  type PluginKind,
  type PluginKinds,
  type PluginReference,
  pluginBrand,
} from '../ports/plugin.ts'
export type { Random } from '../ports/random.ts'
export { wrapPort } from '../ports/wrap-port.ts'
export { ConnectionLimit, type LimitedConnection } from '../transport/connection-limit.ts'
export { ConnectionOptionReader, type Secret, secretSchema, type TlsOptions, tlsSchema } from '../transport/connection-options.ts'
export type { QueuedTurn } from '../transport/fair-scheduler.ts'
export { HttpListener, type HttpListenerOptions } from '../transport/http-listener.ts'
export { type BudgetCaller, RequestBudget, type Reservation } from '../transport/request-budget.ts'
export { serverNameOf } from '../transport/server-name.ts'
export { type AllowedSites, foreignSite, hostsOfListener } from '../transport/site-check.ts'
