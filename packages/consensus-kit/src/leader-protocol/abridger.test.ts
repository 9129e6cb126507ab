import type { ChannelHost } from '@heddle/api/ordering-service'
import { manualClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { Abridger } from './abridger.ts'
import { encodeMessage } from './protocol-messages.ts'

const RESPONSE_MS = 300
const [first, second] = [Buffer.alloc(50_000, 1), Buffer.alloc(50_000, 2)]

function link() {
  const [clock, queue] = [manualClock(), { bytes: 0 }]
  const host = { environment: { clock }, backlog: () => queue.bytes } as unknown as ChannelHost
  const [sender, receiver] = [new Abridger(host, RESPONSE_MS), new Abridger(host, RESPONSE_MS)]
  const send = (data: unknown) => {
    const message = sender.abridge('b', data)
    const { length } = encodeMessage(new Uint8Array(32), message)
    sender.sent('b', length)
    queue.bytes += length
    return { length, deliver: () => receiver.restore('a', message.data)?.data }
  }
  return { clock, queue, send }
}

it('sends a batch once while it is on its way, also in other messages, and restores it', () => {
  const { clock, send } = link()
  const one = send({ commit: 0, batches: [first] })
  clock.advance(10 * RESPONSE_MS)
  const both = send({ commit: 1, batches: [first, second] })
  expect(both.length).toBeLessThan(second.length + 200)
  expect([one.deliver(), both.deliver()]).toEqual([
    { commit: 0, batches: [first] },
    { commit: 1, batches: [first, second] },
  ])
})

it('drops a reference to a lost batch, and sends the batch again although references are still on their way', () => {
  const { clock, queue, send } = link()
  send(first)
  queue.bytes = 0
  expect(send(first).deliver()).toBeUndefined()
  clock.advance(RESPONSE_MS)
  expect(send(first).deliver()).toEqual(first)
})

it('refers only to batches that the receiver still remembers', () => {
  const { send } = link()
  const batches = Array.from({ length: 12 }, (_, i) => Buffer.alloc(1 << 20, i))
  const messages = [...batches, ...batches.toReversed()].map((batch) => ({ batch, ...send(batch) }))
  expect(messages.filter(({ length }) => length < 200)).toHaveLength(9)
  for (const { batch, deliver } of messages) expect(batch.equals(deliver() as Uint8Array)).toBe(true)
})
