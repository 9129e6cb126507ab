import type { ProposalResponse } from '@heddle/api/model'
import type { EndorserEndpoint } from '@heddle/core/internal/node/directory'
import { PeerNode } from '@heddle/core/internal/node/peer/peer-node'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { afterEach, expect, it, vi } from 'vitest'

const asset = defineChaincode({
  async put(stub, key = '', value = '') {
    await stub.getState(key)
    await stub.putState(key, value)
  },
})
const never = <T>(): Promise<T> => new Promise<T>(() => {})
const withSignature = (response: ProposalResponse, signature: Uint8Array, endorser = response.endorsement!.endorser) => ({
  ...response,
  endorsement: { endorser, signature },
})

interface Behavior {
  endorse(honest: ProposalResponse, stale: ProposalResponse, network: Network): ProposalResponse | Promise<ProposalResponse>
  /** Whether it delays nothing, so that there is no reason to avoid it. */
  isPrompt?: boolean
  reach?: EndorserEndpoint['reach']
}

const BEHAVIORS: Record<string, Behavior> = {
  'never responds': { endorse: never },
  'signs invalidly': { endorse: (honest, stale) => withSignature(honest, stale.endorsement!.signature) },
  "signs with a client's key": {
    async endorse(honest, _, network) {
      const { identity, signer } = network.organization('Mallory').identity('client')
      return withSignature(honest, await signer!.sign(Buffer.concat([honest.payload, identity])), identity)
    },
  },
  'endorses other results': { endorse: (_, stale) => stale, isPrompt: true },
  'claims to be behind and never catches up': { endorse: (_, stale) => stale, reach: never },
}

afterEach(() => vi.restoreAllMocks())

it.each(Object.keys(BEHAVIORS))('a majority commits without an organization that %s', async (name) => {
  let behavior: Behavior | undefined
  let stale: ProposalResponse
  const called: string[] = []
  const real = PeerNode.prototype.endorserEndpoint
  const known = new WeakMap<EndorserEndpoint, EndorserEndpoint>()
  vi.spyOn(PeerNode.prototype, 'endorserEndpoint').mockImplementation(function (this: PeerNode, channel) {
    const endpoint = real.call(this, channel)
    if (endpoint.mspId !== 'MalloryMSP') return endpoint
    const endorse: EndorserEndpoint['endorse'] = async (proposal, evaluate, height) => {
      const honest = await endpoint.endorse(proposal, evaluate, height)
      if (behavior === undefined) stale = honest
      else called.push(endpoint.node)
      return behavior?.endorse(honest, stale, network) ?? honest
    }
    const reach: EndorserEndpoint['reach'] = (height, signal) => behavior?.reach?.(height) ?? endpoint.reach(height, signal)
    if (!known.has(endpoint))
      known.set(endpoint, Object.create(endpoint, { endorse: { value: endorse }, reach: { value: reach } }))
    return known.get(endpoint)!
  })
  await using network: Network = await createNetwork({
    organizations: ['Buyer', { name: 'Mallory', peers: 3 }, 'Seller'],
    chaincodes: { asset: { chaincode: asset } },
  })
  const contract = network.gateway('Buyer', { timeouts: { endorse: 300_000 } }).contract('asset')
  await contract.submit('put', 'a', '0')
  await network.channel('main').synchronize()

  behavior = BEHAVIORS[name]
  await contract.submit('put', 'a', '1')
  expect(called).not.toEqual([])

  await network.channel('main').synchronize()
  called.length = 0
  await contract.submit('put', 'a', '2')
  expect(called.length > 0).toBe(behavior?.isPrompt === true)
})
