import { createNetwork } from '@heddle/sdk'
import { afterAll, expect, it } from 'vitest'
import bank from './bank.fixture.ts'

const network = await createNetwork({ organizations: ['Bank'], chaincodes: { bank: { chaincode: bank } } })
afterAll(() => network.stop())
// biome-ignore lint/suspicious/noExplicitAny: these are the calls of JavaScript, which the compiler would refuse.
const client: any = network.gateway('Bank').contract(bank)

it.each<[string, () => Promise<unknown>]>([
  ['evaluating it would write nothing', () => client.evaluate.close(1n)],
  ['takes one argument', () => client.submit.close(1n, 2n)],
  ['takes one argument', () => client.submitAsync.close(1n, {}, 2n)],
  ['takes one argument', async () => client.newProposal.close(1n, { arguments: ['2'] })],
  ["unknown call option 'retryConflict'", () => client.submit.close(1n, { retryConflict: 1 })],
  ['transient must be a plain object', () => client.submit.withdraw(1n, { transient: new Map([['reserve', 1n]]) })],
  ["no transient key 'reserv'; valid keys: reserve", () => client.submit.withdraw(1n, { transient: { reserv: 1n } })],
  ['args: a bigint of more than 1000 digits', () => client.submit.close(10n ** 1000n)],
  ["unknown option 'batchsize'", () => client.fillIndexes({ batchsize: 1 })],
  ['the options must be an object', () => client.foldCounters(100)],
  ['batchSize must be an integer from 1 to 500', () => client.foldCounters({ batchSize: 0 })],
])('refuses a call of which it would drop something: %s', async (message, call) => {
  await expect(call()).rejects.toMatchObject({ code: 'GATEWAY_BAD_ARGUMENT', message: expect.stringContaining(message) })
})

it('tries a function that writes through its proposal', async () => {
  await client.newProposal.open([{ id: 1n, balance: 1n }]).evaluate()
  expect(await client.evaluate.ids()).toEqual([])
})
