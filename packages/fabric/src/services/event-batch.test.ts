import { ChaincodeEventsResponse } from '@heddle/api/model'
import { expect, it } from 'vitest'
import type { StreamCall } from '../grpc/method.ts'
import { EventBatch } from './event-batch.ts'
import { EVENT_BATCH_BYTES } from './limits.ts'

function batchOf(hasRoom: boolean) {
  const sent: string[] = []
  const send = (message: Uint8Array): boolean => {
    const { blockNumber, events } = ChaincodeEventsResponse.decode(message)
    sent.push(`${blockNumber}: ${events.map(({ txId }) => txId)}`)
    return hasRoom
  }
  const batch = new EventBatch({ send, drained: async () => {} } as Partial<StreamCall> as StreamCall)
  const add = (blockNumber: number, transactionId: string, bytes = 1) =>
    batch.add({ blockNumber, transactionId, chaincodeName: 'c', eventName: 'e', payload: new Uint8Array(bytes) })
  return { sent, batch, add }
}

it('sends one response for each block that has events, and a large event at once and by itself', () => {
  const { sent, batch, add } = batchOf(true)
  add(1, 'a')
  add(1, 'b')
  batch.send()
  batch.send()
  add(3, 'c')
  add(3, 'large', EVENT_BATCH_BYTES)
  expect(sent).toEqual(['1: a,b', '3: c', '3: large'])
  expect(batch.mustWait).toBe(false)
})

it('waits for a client that has fallen behind', async () => {
  const { batch, add } = batchOf(false)
  add(1, 'a')
  batch.send()
  expect(batch.mustWait).toBe(true)
  await batch.drained()
  expect(batch.mustWait).toBe(false)
})
