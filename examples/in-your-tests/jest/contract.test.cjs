const { createNetwork } = require('@heddle/sdk')
const { Contract } = require('fabric-contract-api')

/** An ordinary Fabric contract. */
class Parcels extends Contract {
  async Store(ctx, id, parcel) {
    await ctx.stub.putState(id, Buffer.from(JSON.stringify(parcel)))
  }

  async Read(ctx, id) {
    return JSON.parse((await ctx.stub.getState(id)).toString())
  }
}

test('runs an unmodified contract class', async () => {
  await using network = await createNetwork({ organizations: ['Shop'], chaincodes: { parcels: { chaincode: Parcels } } })
  const parcels = network.gateway('Shop').contract('parcels')
  await parcels.submit('Store', 'p1', JSON.stringify({ weight: 3 }))
  expect(JSON.parse(Buffer.from(await parcels.evaluate('Read', 'p1')).toString())).toEqual({ weight: 3 })
})
