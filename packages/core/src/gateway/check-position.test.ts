import type { DeliverEndpoint } from '@heddle/api/dissemination'
import { manualClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { OrdererHeightTracker } from '../deliver/peer/orderer-height-tracker.ts'
import { HEIGHT_POLL_INTERVAL_MS } from '../node/limits.ts'
import type { PeerChannel } from '../node/peer/peer-channel.ts'
import { checkSeen } from './check-position.ts'

/** A ready orderer's height, or one in parentheses for an orderer that is not ready. */
type Answer = number | [number] | 'down'

/** Returns what a peer with 10 blocks makes of a listener that has seen 20, after a round of answers for each argument. */
async function outcome(isBft: boolean, ...rounds: Answer[][]): Promise<string> {
  const clock = manualClock()
  let round = rounds[0]!
  const orderers = round.map(
    (_, i): DeliverEndpoint => ({
      name: `orderer${i}`,
      async *deliver() {},
      chainEnd() {
        const answer = round[i]!
        if (answer === 'down') throw new Error('down')
        return { height: [answer].flat()[0]!, isReady: typeof answer === 'number' }
      },
    }),
  )
  const consenters = isBft ? { names: new Set(orderers.map(({ name }) => name)), faults: 2, quorum: 5 } : undefined
  const peer = {
    channel: 'main',
    committed: 10,
    environment: { clock },
    ledger: { block: async () => undefined, reach: () => new Promise(() => {}) },
    ordererHeights: new OrdererHeightTracker({
      orderers: () => orderers,
      consenters: () => consenters,
      committed: () => 10,
      clock,
    }),
  }
  let result = 'waits'
  const leaving = new AbortController()
  checkSeen(peer as unknown as PeerChannel, `20::::${'0'.repeat(64)}`, leaving.signal).catch(({ code }) => (result = code))
  for (round of rounds) {
    await clock.advance(HEIGHT_POLL_INTERVAL_MS)
    await new Promise(setImmediate)
  }
  leaving.abort()
  return result
}

it.each<[string, boolean, Answer[], string]>([
  ['the orderers have fewer blocks', false, [12, 12, 11], 'EVENTS_WRONG_LEDGER'],
  ['a majority has fewer, and one is down', false, [12, 12, 'down'], 'EVENTS_WRONG_LEDGER'],
  ['the peer is only behind', false, [20, 20, 20], 'waits'],
  ['one orderer has the blocks, even if it is not ready', false, [12, 12, [20]], 'waits'],
  ['the orderers are still recovering', false, [[12], [12], 12], 'waits'],
  ['the orderers are down', false, [12, 'down', 'down'], 'waits'],
  ['a BFT quorum has fewer', true, [12, 12, 12, 12, 12, 'down', 'down'], 'EVENTS_WRONG_LEDGER'],
  ['only a majority of BFT consenters has fewer', true, [12, 12, 12, 12, 'down', 'down', 'down'], 'waits'],
])('a listener beyond the end of the chain, if %s', async (_, isBft, answers, expected) => {
  expect(await outcome(isBft, answers, answers, answers)).toBe(expected)
})

it('does not fail for an orderer that is behind for a moment', async () => {
  expect(await outcome(false, [19], [20], [20])).toBe('waits')
})
