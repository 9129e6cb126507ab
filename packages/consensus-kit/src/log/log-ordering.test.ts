import type { OrderedLog } from '@heddle/api/internal/ports/ordered-log'
import { expect, it, vi } from 'vitest'
import { plainProvider, plainSigner } from '../../../core/test/support/channel/plain-identity.fixture.ts'
import { HeldStore, testEnvironment, testGenesis, Wire } from '../../../core/test/support/order/ordering.fixture.ts'
import { openOrdererChannel } from '../../../sdk/src/compose/standalone.ts'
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
