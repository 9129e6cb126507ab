import type { OrderingService } from '@heddle/api'
import { LogError } from '@heddle/api/internal/ordering/errors'
import { submissionOf } from '@heddle/api/internal/ordering/submission'
import type { OrderedLog } from '@heddle/api/internal/ports/ordered-log'
import { EnvelopeView } from '@heddle/api/ledger'
import { seededRandom, systemClock } from '@heddle/api/utilities'
import { expect, it, vi } from 'vitest'
import { plainProvider, plainSigner } from '../../../core/test/support/channel/plain-identity.fixture.ts'
import { summarizedRange } from '../../../core/test/support/cost.ts'
import { HeldStore, testEnvironment, testGenesis, Wire } from '../../../core/test/support/order/ordering.fixture.ts'
import { transaction } from '../../../core/test/support/validate/test-ledger.fixture.ts'
import { openOrdererChannel } from '../../../sdk/src/compose/standalone.ts'
import { MemoryLogs } from '../../../testkit/src/ordered-log-conformance/memory-log.ts'
import { orderingFromLog } from './ordering-from-log.ts'

it('does not wait for the log to start if the orderer is stopped while opening it', async () => {
  const calls: string[] = []
  const opening = Promise.withResolvers<OrderedLog>()
  const unreachable = {
    start: () => new Promise(() => void calls.push('start')),
    stop: async () => void calls.push('stop'),
  } as unknown as OrderedLog
  const open = vi.fn(() => opening.promise)
  const provider = { start: async () => {}, stop: async () => {}, open }
  const signer = plainSigner('OrdererMSP', 'orderer', 'orderer0')
  const host = await openOrdererChannel({
    channel: 'trade',
    store: new HeldStore([testGenesis()]),
    consenter: orderingFromLog({ provider }),
    provider: plainProvider,
    signer,
    environment: testEnvironment(new Wire().node('orderer0', signer.identity)),
  })
  const starting = host.start()
  await vi.waitFor(() => expect(open).toHaveBeenCalled())
  await host.stop()
  opening.resolve(unreachable)
  await expect(starting).rejects.toMatchObject({ code: 'ORDER_UNAVAILABLE' })
  expect(calls).toEqual(['stop'])
})

it('cuts and keeps what is already in the log, whatever it costs now', async () => {
  const [logs, wire] = [new MemoryLogs(seededRandom('log')), new Wire()]
  const genesis = testGenesis()
  const start = async (name: string) => {
    const signer = plainSigner('OrdererMSP', 'orderer', name)
    const environment = testEnvironment(wire.node(name, signer.identity))
    const consenter = orderingFromLog({ provider: logs.provider() })
    const store = new HeldStore([genesis])
    const host = await openOrdererChannel({ channel: 'trade', store, consenter, provider: plainProvider, signer, environment })
    await host.start()
    return { host, store, [Symbol.asyncDispose]: () => host.stop() }
  }
  await using writer = await start('orderer0')
  await using reader = await start('orderer1')
  const envelopes = await Promise.all([1, 2, 3].map(() => transaction({ cc: { ranges: [summarizedRange(4)] } })))
  await expect(reader.host.broadcast(envelopes[0]!)).rejects.toMatchObject({ code: 'ORDER_TOO_LARGE' })
  // The writer appends them at a lower price, as release 0.4 did. Each is above the cost of a whole block at the present prices.
  const { service } = writer.host as unknown as { service: OrderingService }
  const views = envelopes.map((each) => new EnvelopeView(each))
  await Promise.all(
    views.map((view) =>
      service.submit({ ...submissionOf(view, 0), cost: { ...view.cost, ranges: 0, total: view.cost.total - view.cost.ranges } }),
    ),
  )
  await vi.waitFor(() => expect(reader.store.height).toBe(writer.store.height))
  for (const { store } of [writer, reader]) expect(store.blocks.slice(1).map(({ data }) => data.length)).toEqual([3])
  expect(reader.store.blocks[1]!.hash()).toEqual(writer.store.blocks[1]!.hash())
})

it('lets the event loop run before it repeats a cut request that the log has refused', async () => {
  const memory = new MemoryLogs(seededRandom('log')).provider()
  /** For each append, whether the event loop has run since the previous one. */
  const appends: boolean[] = []
  let hasYielded = true
  const open: typeof memory.open = async (...args) => {
    const log = await memory.open(...args)
    const append: OrderedLog['append'] = async (records, signal) => {
      appends.push(hasYielded)
      hasYielded = false
      setImmediate(() => (hasYielded = true))
      if (appends.length === 1 || appends.length === 6) return log.append(records, signal)
      throw new LogError('LOG_NOT_READY', 'a quota is used up')
    }
    return { ...log, append }
  }
  const signer = plainSigner('OrdererMSP', 'orderer', 'orderer0')
  const host = await openOrdererChannel({
    channel: 'trade',
    store: new HeldStore([testGenesis()]),
    consenter: orderingFromLog({ provider: { ...memory, open }, append: { records: 1 } }),
    provider: plainProvider,
    signer,
    environment: { ...testEnvironment(new Wire().node('orderer0', signer.identity)), clock: systemClock },
  })
  await using _ = { [Symbol.asyncDispose]: () => host.stop() }
  await host.start()
  // The second record would have cut the batch. The log refuses it, and then three cut requests.
  const { service } = host as unknown as { service: OrderingService }
  const envelopes = await Promise.all([transaction({}), transaction({})])
  const outcomes = await Promise.allSettled(envelopes.map((each) => service.submit(submissionOf(new EnvelopeView(each), 0))))
  expect(outcomes).toMatchObject([{ value: { blockNumber: 1 } }, { reason: { code: 'ORDER_UNAVAILABLE' } }])
  expect(appends.slice(3)).toEqual([true, true, true])
})
