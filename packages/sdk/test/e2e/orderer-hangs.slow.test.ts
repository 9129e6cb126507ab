import { definePlugin, type LogRecord, type OrderedLog, orderingFromLog } from '@heddle/consensus-kit'
import { createNetwork, manualClock } from '@heddle/sdk'
import { expect, it, vi } from 'vitest'
import { CONFIG_UPDATE_TIMEOUT_MS } from '../../src/admin/limits.ts'

/** Appends wait until this resolves. */
let hanging: PromiseWithResolvers<void> | undefined

function memoryLog(): OrderedLog {
  const records: LogRecord[] = []
  let grown = Promise.withResolvers<void>()
  return {
    start: async () => {},
    stop: async () => {},
    async append(batch) {
      await hanging?.promise
      for (const data of batch) {
        const position = Buffer.alloc(8)
        position.writeBigUInt64BE(BigInt(records.length + 1))
        records.push({ position, data })
      }
      grown.resolve()
      grown = Promise.withResolvers()
      return records.at(-1)!.position
    },
    async *read(after, signal) {
      const aborted = new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))
      let next = after.length === 0 ? 0 : Number(Buffer.from(after).readBigUInt64BE())
      while (!signal.aborted) {
        if (next < records.length) yield [records[next++]!]
        else await Promise.race([grown.promise, aborted])
      }
    },
  }
}
const ordering = definePlugin({
  name: 'memory-ordering',
  provides: 'ordering',
  capabilities: { faultModel: 'none', simulable: false, nodes: { min: 1, max: 1 } },
  create: () => orderingFromLog({ provider: { start: async () => {}, stop: async () => {}, open: async () => memoryLog() } }),
})
it('fails an unanswered config update with an unknown outcome, and does not block later ones forever', async () => {
  const clock = manualClock()
  const network = await createNetwork({ organizations: ['Org1'], ordering, clock, base: import.meta.url })
  const channel = network.channel('main')
  const timers = vi.spyOn(clock, 'setTimer')
  hanging = Promise.withResolvers()
  const updates = [channel.setBatchTimeout(300), channel.setBatchTimeout(400)]
  const outcomes = Promise.allSettled(updates)
  for (const update of updates) {
    await expect.poll(() => timers.mock.calls).toContainEqual([CONFIG_UPDATE_TIMEOUT_MS, expect.anything(), true])
    timers.mockClear()
    clock.advance(CONFIG_UPDATE_TIMEOUT_MS)
    await update.catch(() => {})
  }
  // The second update was queued behind the first and was never sent.
  expect(await outcomes).toMatchObject([{ reason: { duty: 'ask-status' } }, { reason: { duty: 'retry' } }])
  hanging.resolve()
  await network.stop()
})
