import { createNetwork, manualClock } from '@heddle/sdk'
import { describe, expect, it } from 'vitest'
import lockers from '../src/lockers.js'

const network = () =>
  createNetwork({
    organizations: ['Courier', 'Shop'],
    chaincodes: { lockers: { chaincode: lockers } },
    seed: 'lockers',
    clock: manualClock(),
  })

/**
 * Each test has its own network, so the tests can run concurrently. Vitest also runs this file in parallel with
 * lockers.test.js.
 */
describe.concurrent('networks share nothing', () => {
  for (const parcel of ['parcel-1', 'parcel-2', 'parcel-3', 'parcel-4']) {
    it(`each network can store ${parcel} in the same locker`, async () => {
      await using own = await network()
      const courier = own.gateway('Courier').contract('lockers')
      await courier.submit('store', 'A1', parcel)
      expect(Buffer.from(await courier.evaluate('look', 'A1')).toString()).toBe(parcel)
    })
  }

  it('the same seed at the same time gives the same keys and certificates', async () => {
    await using first = await network()
    await using second = await network()
    const [one, other] = [first, second].map((each) => each.organization('Shop').identity('client').certificate)
    expect(one).toBe(other)
  })
})
