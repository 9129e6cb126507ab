import { EnvelopeView } from '@heddle/api/ledger'
import { ChannelHeader, Envelope, HeaderType, Payload, SignatureHeader } from '@heddle/api/model'
import { createNetwork, type Network, systemClock } from '@heddle/sdk'
import type { UserIdentity } from '@heddle/sdk/types'
import { expect, it } from 'vitest'

// Networks with the same seed and wall-clock time have the same organizations.
const startTime = Date.now()
const clock = { ...systemClock, now: () => startTime }
const definition = { organizations: ['Org1'], orderers: 3, seed: 'joining orderers', ordering: '@heddle/consensus-raft', clock }

async function envelopeOf(channelId: string, txId: string, identity: UserIdentity): Promise<EnvelopeView> {
  const payload = Payload.encode({
    header: {
      channelHeader: ChannelHeader.encode({ type: HeaderType.ENDORSER_TRANSACTION, channelId, txId }),
      signatureHeader: SignatureHeader.encode({ creator: identity.identity, nonce: new Uint8Array(24) }),
    },
    data: Buffer.from('anything'),
  })
  return new EnvelopeView(Envelope.encode({ payload, signature: await identity.signer!.sign(payload) }))
}

/** Waits until all orderers of a network report this height. */
async function reach(network: Network, height: number): Promise<void> {
  await expect.poll(() => network.orderers.map((orderer) => orderer.height('trade'))).toEqual([height, height, height])
}

it('Raft orders a channel that running orderers join, and an orderer that leaves and rejoins after a restart resumes at its height', async () => {
  const other = await createNetwork({ ...definition, channels: { trade: {} } })
  const genesis = (await other.orderers[0]!.api.block('trade', 0))!
  await other.stop()
  await using network = await createNetwork(definition)
  const [first, , third] = network.orderers
  for (const orderer of network.orderers) {
    const info = await orderer.join(genesis)
    expect(info).toEqual({ name: 'trade', consensusRelation: 'consenter', status: 'active', height: 1 })
  }
  const identity = network.organization('Org1').identity('client')
  await first!.api.broadcast('trade', await envelopeOf('trade', 'a', identity))
  await reach(network, 2)

  // Two of three are a quorum.
  await third!.leave('trade')
  expect(third!.api.channels).toEqual(['main'])
  await first!.api.broadcast('trade', await envelopeOf('trade', 'b', identity))
  expect(third!.height('trade')).toBeUndefined()
  await expect(third!.join(genesis)).rejects.toMatchObject({ code: 'NETWORK_CHANNEL_NOT_SUITED' })
  await third!.stop()
  await third!.start()
  expect(third!.api.channels).toEqual(['main'])
  expect((await third!.join(genesis)).height).toBeGreaterThanOrEqual(2)
  await reach(network, 3)
  await third!.api.broadcast('trade', await envelopeOf('trade', 'c', identity))
  await reach(network, 4)
})
