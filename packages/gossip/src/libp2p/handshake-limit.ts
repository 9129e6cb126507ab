import { EvictingPool } from '@heddle/api/utilities'
import type { Libp2pOptions } from 'libp2p'
import { limitNegotiation } from './connection-budget.ts'

/**
 * Bounds the inbound encryption handshakes by ending the oldest of the address that has the most. libp2p's own limit refuses
 * the newest, so a few idle sockets would lock all members out.
 */
export function limitHandshakes(limit: number): NonNullable<Libp2pOptions['connectionGater']> {
  const pool = new EvictingPool(limit, 'oldest')
  const leases = new WeakMap<object, { release(): void }>()
  return {
    denyInboundConnection(connection) {
      const host = connection.remoteAddr.getComponents()[0]?.value ?? ''
      const lease = pool.hold({ mspId: host, id: '' }, 1, () => connection.abort(new Error('too many handshakes')))
      leases.set(connection, lease)
      limitNegotiation(connection, () => leases.has(connection))
      connection.addEventListener('close', () => lease.release(), { once: true })
      return false
    },
    denyInboundUpgradedConnection(_, connection) {
      leases.get(connection)?.release()
      leases.delete(connection)
      return false
    },
  }
}
