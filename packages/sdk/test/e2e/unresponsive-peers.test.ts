import type { EndorserEndpoint } from '@heddle/core/internal/node/directory'
import { PeerNode } from '@heddle/core/internal/node/peer/peer-node'
import { createNetwork, type Network } from '@heddle/sdk'
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest'
import { asset, text } from '../support/network/asset.fixture.ts'

/** The peers that are unresponsive until their promise resolves. */
const unresponsive = new Map<string, PromiseWithResolvers<void>>()
const called: string[] = []
let network: Network

beforeAll(async () => {
  const real = PeerNode.prototype.endorserEndpoint
  const known = new WeakMap<EndorserEndpoint, EndorserEndpoint>()
  vi.spyOn(PeerNode.prototype, 'endorserEndpoint').mockImplementation(function (this: PeerNode, channel) {
    const endpoint = real.call(this, channel)
    const { name } = this
    const endorse: EndorserEndpoint['endorse'] = async (proposal, evaluate, height, fellMute) => {
      called.push(name)
      const back = unresponsive.get(name)
      if (back !== undefined) {
        setImmediate(() => fellMute?.())
        await back.promise
      }
      return endpoint.endorse(proposal, evaluate, height)
    }
    const watched = known.get(endpoint) ?? Object.create(endpoint, { endorse: { value: endorse } })
    known.set(endpoint, watched)
    return watched
  })
  network = await createNetwork({
    organizations: ['Org1', { name: 'Org2', peers: 2 }],
    chaincodes: {
      asset: { chaincode: asset, endorsement: "AND('Org1MSP.peer','Org2MSP.peer')" },
      either: { chaincode: asset, endorsement: "OR('Org1MSP.peer','Org2MSP.peer')" },
    },
  })
})
afterEach(() => {
  for (const { resolve } of unresponsive.values()) resolve()
  unresponsive.clear()
})
afterAll(async () => {
  vi.restoreAllMocks()
  await network.stop()
})

const silence = (name: string): PromiseWithResolvers<void> => {
  const back = Promise.withResolvers<void>()
  unresponsive.set(name, back)
  return back
}

it.each([undefined, ['Org1MSP', 'Org2MSP']])(
  'fails over to another peer of the same organization (endorsing organizations: %s)',
  async (endorsingOrganizations) => {
    const contract = network.gateway('Org1').contract('asset')
    silence('peer0.org2')
    const options = endorsingOrganizations === undefined ? {} : { endorsingOrganizations }
    // The gateway rotates among the peers.
    for (let i = 0; i < 4; i++) await contract.submit('put', 'a', `${i}`, options)
    expect(text(await contract.evaluate('get', 'a'))).toBe('3')
  },
)

it('fails over to another organization if the policy allows it, but not with transient data', async () => {
  const contract = network.gateway('Org1').contract('either')
  const back = silence('peer0.org1')
  await contract.submit('put', 'a', '1')
  expect(text(await contract.evaluate('get', 'a'))).toBe('1')
  called.length = 0
  const submitted = contract.submit('put', 'a', '2', { transient: { secret: 'x' } })
  for (let i = 0; i < 10; i++) await new Promise((resolve) => setImmediate(resolve))
  back.resolve()
  await submitted
  expect(called).toEqual(['peer0.org1'])
})

it('waits for an unresponsive peer that has no substitute', async () => {
  const contract = network.gateway('Org2').contract('asset')
  const back = silence('peer0.org1')
  const submitted = contract.submit('put', 'a', 'late')
  for (let i = 0; i < 10; i++) await new Promise((resolve) => setImmediate(resolve))
  back.resolve()
  await submitted
  expect(text(await contract.evaluate('get', 'a'))).toBe('late')
})
