import sandbox from '@heddle/chaincode-sandbox'
import { contractReference } from '@heddle/contract'
import { type ClientOf, createNetwork, inMemoryCheckpointer, manualClock, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type custody from './custody.fixture.ts'
import { collections } from './custody.fixture.ts'

const CUSTODY = contractReference<typeof custody>('custody')
const NOW = Date.UTC(2031, 1, 3, 4, 5, 6, 789)

describe.each([
  ['inline', 'inline', 'custody'],
  ['a worker', 'worker', 'custody'],
  ['the sandbox', sandbox, 'custody'],
  ['fabric-shim', 'inline', 'on-shim'],
])('a typed contract: %s', (_, chaincodeRuntime, fixture) => {
  let network: Network
  let farm: ClientOf<typeof CUSTODY>
  beforeAll(async () => {
    network = await createNetwork({
      base: import.meta.url,
      organizations: ['Farm', 'Mill'],
      chaincodeRuntime,
      chaincodes: { custody: { module: `./${fixture}.fixture.ts`, collections } },
      clock: manualClock(NOW),
    })
    farm = network.gateway('Farm').contract(CUSTODY)
  })
  afterAll(() => network?.stop())

  it('reads its own writes, in the order of the keys', async () => {
    await farm.submit.register({ farm: 'ab', kilos: [7] })
    expect((await farm.submit.register({ farm: 'a', kilos: [1, 2, 3] })).map(({ number }) => number)).toEqual([9, 10, 11])
    const { values, next } = await farm.evaluate.page({ farm: 'a' })
    expect([values.length, next]).toEqual([2, { farm: 'a', number: 11 }])
    expect(await farm.evaluate.page({ farm: 'a', from: next })).toEqual({ values: [{ ...next, kilos: 3, holder: 'FarmMSP' }] })
    expect(await farm.submit.remove({ farm: 'a', number: 10 })).toEqual([9, 11])
    expect(await farm.evaluate.history({ farm: 'a', number: 10 })).toEqual([null, 2])
  })

  it('delivers the remaining events of a transaction after a checkpoint in the middle of them', async () => {
    const checkpoint = inMemoryCheckpointer()
    const live = farm.events()
    await farm.submit.register({ farm: 'b', kilos: [1, 2] })
    for await (const event of live) {
      await checkpoint.checkpointChaincodeEvent(event)
      break
    }
    await farm.submit.register({ farm: 'b', kilos: [3] })
    const kilos: number[] = []
    for await (const event of farm.events({ checkpoint }))
      if (event.name === 'registered' && kilos.push(event.payload.kilos) === 2) break
    expect(kilos).toEqual([2, 3])
  })

  it('keeps private records, sets endorsers, and reports declared errors with a trace', async () => {
    await farm.submit.register({ farm: 'c', kilos: [1] })
    const call = [{ farm: 'c', number: 9, deal: 'd' }, { transient: { price: { cents: 5 } } }] as const
    await network.channel('main').synchronize()
    const mill = network.gateway('Mill').contract(CUSTODY)
    const error = await mill.submit.offer(...call).catch((thrown) => thrown)
    expect(error).toMatchObject({ code: 'ENDORSE_REFUSED', reason: { name: 'NotHolder', data: { holder: 'FarmMSP' } } })
    expect([mill.isError(error, 'NotHolder'), mill.isError(error, 'NotFound')]).toEqual([true, false])
    const { stack, calls } = error.data.trace
    expect(stack.join()).toContain('custody.fixture.ts:')
    expect(calls).toMatchObject([{ call: 'getState("·lots·c·0000000000000009·")', result: expect.stringContaining('"kilos":1') }])
    if (chaincodeRuntime !== sandbox) expect(calls[0].at).toContain('custody.fixture.ts:')

    await farm.submit.offer(...call)
    await expect(farm.submit.offer(...call)).rejects.toMatchObject({ reason: { name: 'AlreadyExists', data: { key: ['*'] } } })
    expect(await farm.evaluate.prices()).toEqual([5])
    await farm.submit.forget({ deal: 'd' })
    expect(await farm.evaluate.prices()).toEqual([])
    await farm.submit.remove({ farm: 'c', number: 9 }, { endorsingOrganizations: ['FarmMSP'] })
  })

  it('lets no client publish a private result or an undeclared field', async () => {
    await expect(farm.raw.submit('prices')).rejects.toThrow('evaluate the function instead')
    await expect(farm.raw.submit('checkPrice', '{"deal":"d","cents":5}')).rejects.toThrow('evaluate the function instead')
    const row = { farm: 'e', kilos: [1], cents: 5 }
    await expect(farm.submit.register(row)).rejects.toThrow('cents: is not in the schema')
    expect(await farm.evaluate.page(row)).toEqual({ values: [] })
    await expect(farm.raw.submit('page', JSON.stringify(row))).rejects.toThrow('evaluate the function instead')
  })

  it('refuses bad arguments and keys', async () => {
    await expect(farm.submit.register({ farm: 'd', kilos: [1, -1] })).rejects.toMatchObject({
      reason: { name: 'InvalidArguments', data: { issues: [{ path: ['kilos', 1] }] } },
    })
    for (const name of ['', 'a\0b', '\u{10ffff}', '\ud800'])
      await expect(farm.submit.register({ farm: name, kilos: [1] })).rejects.toMatchObject({ reason: { name: 'InvalidKey' } })
  })

  it('knows the caller and the time', async () => {
    const alice = await network.organization('Farm').enroll('alice', { attributes: { role: 'clerk' } })
    const id = expect.stringMatching(/^FarmMSP::[^:]*\/OU=client.*\/CN=alice[^:]*::.*\/CN=/)
    const name = expect.stringMatching(/^alice/)
    expect(await network.gateway(alice).contract(CUSTODY).evaluate.whoami()).toEqual({ id, name, role: 'clerk', time: NOW })
  })

  it("publishes Fabric's metadata", async () => {
    const { contracts } = JSON.parse(String(await farm.raw.evaluate('org.hyperledger.fabric:GetMetadata')))
    expect(contracts.custody.transactions[1]).toMatchObject({
      name: 'offer',
      tags: ['SUBMIT'],
      parameters: [{ name: 'args', schema: { required: ['farm', 'number', 'deal'] } }],
      'x-transient': [
        { name: 'price', required: true },
        { name: 'note', required: false },
      ],
    })
  })
})
