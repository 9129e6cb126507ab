import type { Gateway } from '@heddle/client'
import { expect, vi } from 'vitest'
import deals from './deals.fixture.ts'

/**
 * Takes a record of Org1 and Org2 through its life. Each write needs both endorsers to derive the same salt and read set.
 *
 * @param options those of each transaction
 */
export async function checkDeal(gateway: Gateway, options: { endorsingOrganizations?: string[] } = {}): Promise<void> {
  const { submit, evaluate } = gateway.contract(deals)
  const deal = { id: 'd', buyer: 'Org1MSP', seller: 'Org2MSP', cents: 2n ** 70n, note: '<é & 😀>' }
  const stranger = { deal: { ...deal, seller: 'Org9MSP' } }
  await expect(submit.agree(undefined, { ...options, transient: stranger })).rejects.toThrow('not an organization of the channel')
  await submit.agree(undefined, { ...options, transient: { deal } })
  // The other party's peer may lack the last block.
  await vi.waitFor(() => submit.double({ id: 'd' }, options), 60_000)
  const doubled = { ...deal, cents: 2n ** 71n }
  expect(await evaluate.list()).toEqual([doubled])
  const text = await evaluate.disclose({ id: 'd' })
  expect(JSON.parse(text).$salt).toHaveLength(32)
  expect(await evaluate.verify(undefined, { transient: { text } })).toEqual(doubled)
  await vi.waitFor(() => submit.purge({ id: 'd' }, options), 60_000)
  expect(await evaluate.list()).toEqual([])
}
