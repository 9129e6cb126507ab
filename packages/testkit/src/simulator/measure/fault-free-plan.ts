import type { Plan } from '../plan.ts'
import { DEFAULT_BATCH_SIZE } from '../slow-links.ts'
import type { OrderingSubject } from '../subject.ts'

/** No client of a calm plan gives up, and no attack waits for a round. */
const FOREVER_MS = 600_000
const MIB = 1024 * 1024

interface Cluster {
  readonly nodes: number
  readonly seed: number
  /** The one-way latency and the duration of a sync, in milliseconds. */
  readonly latency: number
  readonly syncTime: number
  readonly options: unknown
}

/** Returns a plan without faults or load, with the default limits of a channel. */
export function faultFreePlan({ name, plugin }: OrderingSubject, { nodes, seed, latency, syncTime, options }: Cluster): Plan {
  const each = <T>(value: T): T[] => Array.from({ length: nodes }, () => value)
  const byzantine = { faulty: [], twins: [], forgetful: [], timeoutMs: FOREVER_MS }
  return {
    subject: name ?? plugin.name,
    seed,
    nodes,
    peers: 0,
    duration: Number.MAX_SAFE_INTEGER,
    envelopes: 0,
    load: {
      shape: 'steady',
      clients: 3,
      size: 1_000,
      large: 0,
      beat: 0,
      patience: FOREVER_MS,
      aborts: 0,
      givesUp: 0,
      repeats: 0,
      twins: 0,
    },
    batch: { ...DEFAULT_BATCH_SIZE, batchTimeout: 2_000 },
    segmentBytes: 64 * MIB,
    network: { latency, jitter: latency / 2, ordered: true, loss: 0, replay: 0, replayDelay: 0, breaks: 0 },
    disks: each({ syncTime, accessTime: 0.05, fates: { kept: 1, torn: 0 }, journal: true }),
    clocks: each({ skew: 0, drift: 0 }),
    options,
    patience: FOREVER_MS,
    faults: [],
    ...(plugin.capabilities.faultModel === 'byzantine' && { byzantine }),
  }
}
