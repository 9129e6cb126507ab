import { Block } from '@heddle/api/ledger'
import { manualClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { MAX_WAITING_ANNOUNCEMENTS } from '../limits/limits.ts'
import { resolveOptions } from '../options.ts'
import { TopicMessage } from '../wire/messages.ts'
import { blockMessage, claimMessage, Relay, type RelayDeps } from './relay.ts'

const MIB = 1024 * 1024
const blockAt = (number: number): Block => Block.create(number, new Uint8Array(32), [new Uint8Array(100)])
/** Appends an unknown field of 2 MiB. */
const padded = (bytes: Uint8Array): Uint8Array =>
  Buffer.concat([bytes, Buffer.of(0x7a, 0x80, 0x80, 0x80, 0x01), Buffer.alloc(2 * MIB)])

function setUp(deps: Partial<RelayDeps> = {}) {
  const offered: Block[] = []
  const relay = new Relay({
    chain: { next: 1, offerHeader: async () => 'wanted', offer: async (block) => (offered.push(block), 'accepted') },
    clock: manualClock(),
    limits: resolveOptions({}, 'peer').relay,
    claim: async () => 'accept',
    fetch: () => new Promise(() => {}),
    onSeen: () => {},
    onMisbehavior: (_from, why) => expect.unreachable(why),
    recordUseless: () => true,
    onAccepted: () => {},
    partyOf: (peer) => peer,
    isBanned: () => false,
    reach: { isConfirmed: async () => false },
    ...deps,
  })
  return { relay, offered }
}

it('does not queue the padding of a message with its block', async () => {
  const { relay, offered } = setUp()
  expect(await relay.validate('a', padded(blockMessage(blockAt(1), MIB, 'a', 0)))).toBe('accept')
  expect(offered[0]!.data[0]!.buffer.byteLength).toBeLessThan(100_000)
})

it('counts the padding of messages that wait for earlier blocks', () => {
  const { relay } = setUp()
  const message = padded(blockMessage(blockAt(2), MIB, 'a', 0))
  for (let i = 0; i < 32; i++) void relay.validate('a', message)
  expect(relay.waiting).toBe(15)
})

it("bounds a neighbor's announcements that wait for a fetch", async () => {
  const { relay } = setUp()
  const message = TopicMessage.encode({ announced: Block.of(blockAt(1).header, [], []).encode(), size: 5 * MIB })
  let held = 100
  for (let i = 0; i < 100; i++) void relay.validate('a', message).then(() => held--)
  await new Promise(setImmediate)
  expect(held).toBe(1 + MAX_WAITING_ANNOUNCEMENTS)
})

it('does not forward a padded claim', async () => {
  const { relay } = setUp()
  const message = claimMessage({ statement: Uint8Array.of(1), signature: Uint8Array.of(1) })
  expect([await relay.validate('a', message), await relay.validate('a', padded(message))]).toEqual(['accept', 'ignore'])
})
