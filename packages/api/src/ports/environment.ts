import type { Clock } from './clock.ts'
import type { Disk } from './disk.ts'
import type { Logger } from './logger.ts'
import type { Metrics } from './metrics.ts'
import type { Random } from './random.ts'
import type { Transport } from './transport.ts'

/**
 * A node's access to the outside world. Consensus plugins, stores and the transaction flow must get time, randomness,
 * network and disk access only from here, so that they can run in the deterministic simulator.
 */
export interface Environment {
  readonly clock: Clock
  readonly random: Random
  readonly disk: Disk
  readonly transport: Transport
  readonly logger: Logger
  readonly metrics: Metrics
}
