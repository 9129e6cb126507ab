import * as grpc from '@grpc/grpc-js'
import { serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { connect, hash } from '@hyperledger/fabric-gateway'
import { expect, it } from 'vitest'

const BURST = 1_000

// In the second case, no endorsement finishes until all have started, so the whole burst is in flight however slow the client is.
it.each([
  ['with the default limits', {}, 1],
  ['that are all simulated at once', { concurrentSimulations: BURST }, BURST],
])('commits a burst of 1,000 submits %s', async (_, limits, simultaneous) => {
  const allStarted = Promise.withResolvers<void>()
  let started = 0
  const burst = defineChaincode({
    async put(stub, key = '') {
      if (++started === simultaneous) allStarted.resolve()
      await allStarted.promise
      await stub.putState(key, Buffer.from('value'))
    },
  })
  await using network = await createNetwork({
    organizations: ['Org1'],
    base: import.meta.url,
    limits,
    chaincodes: { burst: { chaincode: burst } },
  })
  await using services = await serveFabric(network)
  const client = new grpc.Client(services.address('peer0.org1')!, grpc.credentials.createInsecure())
  const { mspId, certificate, signer } = network.organization('Org1').identity('client')
  const identity = { mspId, credentials: Buffer.from(certificate) }
  const contract = connect({ client, identity, hash: hash.none, signer: async (message) => signer!.sign(message) })
    .getNetwork('main')
    .getContract('burst')
  try {
    const outcomes = await Promise.allSettled(
      Array.from({ length: BURST }, (_, i) => contract.submitTransaction('put', `key${i}`)),
    )
    expect(outcomes.filter(({ status }) => status === 'rejected').slice(0, 1)).toEqual([])
  } finally {
    client.close()
  }
})
