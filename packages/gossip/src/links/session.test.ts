import { manualClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import type { Link } from '../network.ts'
import { Session } from './session.ts'

/** Returns the seconds until a silent neighbor counts as unresponsive, given the bytes per second that arrive from it. */
function secondsUntilUnresponsive(bytes: number): number {
  const clock = manualClock()
  const link = { received: 0, outbound: false, onClose: () => {}, close: () => {} }
  const deps = { link: link as unknown as Link, clock, limits: {}, timeout: 1e9, onClosed: () => {} }
  const session = new Session(deps as never)
  for (let second = 1; ; second++) {
    clock.advance(1_000)
    link.received += bytes
    if (!session.isUnresponsive(10_000)) continue
    session.close(undefined)
    return second
  }
}

it('extends the heartbeat timeout to two minutes during a large transfer, but not for silence or pings', () => {
  expect([12_500, 300, 0].map(secondsUntilUnresponsive)).toEqual([121, 11, 11])
})
