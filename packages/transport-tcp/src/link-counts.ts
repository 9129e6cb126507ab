import type { Logger, Metrics } from '@heddle/api/utilities'
import type { LinkCounts } from './link.ts'

/** Returns the metrics that all connections of a node share. */
export function linkCounts(node: string, metrics: Metrics, logger: Logger): LinkCounts {
  const labels = { node }
  const received = metrics.counter(
    'heddle_transport_received_bytes_total',
    'Bytes received from other nodes and clients.',
    labels,
  )
  const violations = metrics.counter(
    'heddle_transport_violations_total',
    'Connections closed because of a protocol violation.',
    labels,
  )
  const dropped = metrics.counter(
    'heddle_transport_dropped_messages_total',
    'One-way messages dropped because the receiver was slow',
  )
  return {
    received: (bytes) => received.add(bytes),
    dropped: () => dropped.add(),
    violation: ({ name }, err) => {
      violations.add()
      logger.warn({ err, peer: name }, 'remote side violated the protocol')
    },
  }
}
