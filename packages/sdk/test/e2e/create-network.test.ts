import { createNetwork } from '@heddle/sdk'
import { describe, expect, it } from 'vitest'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'

const two = () =>
  createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
  })

describe('createNetwork', () => {
  it('starts two organizations with one chaincode, and both peers commit a submitted transaction', async () => {
    await using network = await two()
    const contract = network.gateway('Org1').contract('asset')
    await contract.submit('put', 'a', '1')
    expect(text(await contract.evaluate('get', 'a'))).toBe('1')
    await network.channel('main').synchronize()
    const [first, second] = network.peers
    expect(first!.commitHash('main')).toBe(second!.commitHash('main'))
    expect(first!.commitHash('main')).toMatch(/^[0-9a-f]{64}$/)
    expect(await first!.contentHash('main')).toBe(await second!.contentHash('main'))
  })

  it('isolates channels from each other', async () => {
    await using network = await createNetwork({
      organizations: ['Org1', 'Org2'],
      base: import.meta.url,
      channels: { red: {}, blue: { organizations: ['Org1'] } },
      chaincodes: { asset: { chaincode: asset, endorsement: "OR('Org1MSP.peer')" } },
    })
    const gateway = network.gateway('Org1')
    await gateway.channel('red').contract('asset').submit('put', 'a', 'red')
    await gateway.channel('blue').contract('asset').submit('put', 'a', 'blue')
    expect(text(await gateway.channel('red').contract('asset').evaluate('get', 'a'))).toBe('red')
    expect(text(await gateway.channel('blue').contract('asset').evaluate('get', 'a'))).toBe('blue')
    expect(() => network.peer('peer0.org2').height('blue')).toThrow(/has not joined channel 'blue'/)
    await expect(network.gateway('Org2').channel('blue').contract('asset').submit('put', 'a', 'x')).rejects.toMatchObject({
      code: 'ENDORSE_REFUSED',
    })
  })

  it('stops cleanly, tolerates a second stop, and then rejects calls', async () => {
    const network = await two()
    const contract = network.gateway('Org1').contract('asset')
    await network.stop()
    await network.stop()
    await expect(contract.submit('put', 'a', '1')).rejects.toMatchObject({ code: 'GATEWAY_CLOSED' })
  })

  it('stops the components already started when startup fails', async () => {
    const stopped: string[] = []
    const failing = {
      name: 'failing',
      provides: 'dissemination',
      api: 1,
      capabilities: {},
      create: () => ({
        start: async () => Promise.reject(new Error('no way')),
        join: async () => {},
        leave: async () => {},
        status: () => ({}),
        stop: async () => void stopped.push('dissemination'),
      }),
    }
    await expect(
      createNetwork({ organizations: ['Org1'], base: import.meta.url, dissemination: failing as never }),
    ).rejects.toThrow('no way')
    expect(stopped).toEqual(['dissemination'])
  })

  it("imports a client's key only once, even if the program opens a gateway per transaction", async () => {
    await using network = await createNetwork({ organizations: ['Org1'] })
    const signer = () => network.gateway('Org1').identity.signer
    const first = signer()
    expect(signer()).toBe(first)
    expect(network.organization('Org1').identity('client').signer).toBe(first)
    await network.organization('Org1').renew('client')
    expect(signer()).not.toBe(first)
  })

  it('suggests the closest name for an unknown organization, identity, channel or peer', async () => {
    await using network = await two()
    expect(() => network.gateway('Orgg1' as string)).toThrow(/no organization 'Orgg1'; did you mean 'Org1'\?/)
    expect(() => network.gateway('Org1', { as: 'clent' })).toThrow(/no identity 'clent'; did you mean 'client'\?/)
    expect(() => network.channel('mian' as string)).toThrow(/no channel 'mian'; did you mean 'main'\?/)
    expect(() => network.peer('peer0.org3')).toThrow(/did you mean 'peer0.org/)
  })
})
