import { type ManualClock } from '@heddle/api/utilities'
import { createNetwork, manualClock, type Network } from '@heddle/sdk'
import { hostOf } from '@heddle/sdk/host'
import { until } from '@heddle/testkit'
import { afterEach, describe, expect, it } from 'vitest'
import raft, { addConsenter, removeConsenter } from '../src/index.ts'
import { QUICK, type RaftStatus, WAIT_TIMEOUT_MS } from './cluster.fixture.ts'

let network: Network

/** A chaincode with one counter per key. */
const counter = {
  async invoke(stub: {
    getFunctionAndParameters(): { params: string[] }
    getState(key: string): Promise<Uint8Array>
    putState(key: string, value: Uint8Array): unknown
  }) {
    const [key = ''] = stub.getFunctionAndParameters().params
    const next = Number(Buffer.from(await stub.getState(key)).toString() || 0) + 1
    await stub.putState(key, Buffer.from(String(next)))
    return String(next)
  },
}

const start = (orderers: number, options: object = {}, overrides: { clock?: ManualClock } = {}): Promise<Network> =>
  createNetwork({
    ...overrides,
    organizations: ['Org1', 'Org2'],
    operations: { port: 0 },
    orderers,
    ordering: { use: raft, options: { ...QUICK, ...options } },
    chaincodes: { counter: { chaincode: counter } },
  })

const statusOf = (name: string): RaftStatus => network.orderer(name).status().channels[0]!.consensus as unknown as RaftStatus

async function leader(): Promise<string> {
  const names = () => network.orderers.filter(({ running }) => running).map(({ name }) => name)
  await until(WAIT_TIMEOUT_MS, () => names().some((name) => statusOf(name).role === 'leader'), 'a leader')
  return names().find((name) => statusOf(name).role === 'leader')!
}

const count = async (key: string): Promise<string> => {
  const result = await network.gateway('Org1').contract('counter').submit('add', key)
  return Buffer.from(result as Uint8Array).toString()
}

afterEach(() => network.stop())

describe('a network on Raft', () => {
  it('elects a leader and orders with a manual clock', async () => {
    const clock = manualClock(Date.UTC(2031, 0, 1))
    network = await start(3, {}, { clock })
    expect(await count('a')).toBe('1')
    clock.advance(24 * 60 * 60 * 1000)
    expect(await count('a')).toBe('2')
    const last = await network.channel('main').block(network.channel('main').height - 1)
    expect(last?.envelope(0).channelHeader.timestamp?.seconds).toBe(Date.UTC(2031, 0, 2) / 1000)
  })

  it('orders with certificates, survives the loss of its leader, and lets it rejoin', async () => {
    network = await start(3)
    expect(await count('a')).toBe('1')
    const first = await leader()
    await network.orderer(first).kill()
    expect(network.orderer(first).running).toBe(false)
    expect(await count('a')).toBe('2')
    await network.orderer(first).start()
    expect(await count('a')).toBe('3')
    const heights = () => network.orderers.map((orderer) => orderer.height('main'))
    await until(
      WAIT_TIMEOUT_MS,
      () => new Set(heights()).size === 1,
      () => `equal heights: ${heights()}`,
    )
    await network.channel('main').synchronize()
    expect(new Set(network.peers.map((peer) => peer.commitHash('main'))).size).toBe(1)
  })

  it('is healthy but not ready without a leader, since restarting the remaining nodes would not help', async () => {
    network = await start(3)
    const [one, two, three] = network.orderers
    await two!.kill()
    await three!.kill()
    const asked = async (path: string) => {
      const answer = await fetch(`http://127.0.0.1:${hostOf(network).operationsPort}${path}`)
      return { code: answer.status, failed: ((await answer.json()) as { failed_checks?: object[] }).failed_checks }
    }
    await until(WAIT_TIMEOUT_MS, () => statusOf(one!.name).leader === 0, 'the last node to lose its leader')
    expect((await asked('/healthz')).code).toBe(200)
    const reason = 'channel main is not ready to order: there is no leader'
    expect(await asked('/readyz')).toMatchObject({
      code: 503,
      failed: expect.arrayContaining([{ component: `${one!.name}/main`, reason }]),
    })
    await two!.start()
    await three!.start()
    await leader()
    await until(
      WAIT_TIMEOUT_MS,
      () => network.orderers.every(({ name }) => statusOf(name).leader !== 0),
      'all to know the leader',
    )
    expect((await asked('/readyz')).code).toBe(200)
  })

  it('with a single orderer elects it, also after a restart', async () => {
    network = await start(1)
    expect(await count('a')).toBe('1')
    const [orderer] = network.orderers
    await orderer!.kill()
    await orderer!.start()
    expect(await count('a')).toBe('2')
  })

  it('a consenter leaves and comes back under a new id by config updates of the orderer organization', async () => {
    network = await start(3)
    await leader()
    const gone = network.orderers.map(({ name }) => name).find((name) => statusOf(name).role !== 'leader')!
    const channel = network.channel('main')
    await channel.update((config) => removeConsenter(config, gone))
    await until(WAIT_TIMEOUT_MS, () => statusOf(gone).role === 'none', 'to leave')
    expect(await count('a')).toBe('1')
    const { identity } = network.organization('Orderer').identity(gone)
    await channel.update((config) => addConsenter(config, { name: gone, mspId: 'OrdererMSP', identity }))
    await until(WAIT_TIMEOUT_MS, () => statusOf(gone).node === 4, 'the node to rejoin')
    expect(await count('a')).toBe('2')
    const { config } = channel.config
    expect(() => removeConsenter(config, 'nobody')).toThrow(/match nobody/)
    // A consenter whose address has changed is found by its key.
    expect(removeConsenter(config, 'elsewhere:7050', identity)).toEqual(removeConsenter(config, gone))
  })

  it('rejects inconsistent options by name', async () => {
    network = await start(1)
    for (const wrong of [
      { electionTimeout: 50, heartbeat: 50 },
      { submitTimeout: 20_000, outcomeTimeout: 1000 },
    ])
      await expect(start(1, wrong)).rejects.toMatchObject({ code: 'RAFT_BAD_OPTIONS' })
    await expect(start(1, { electionTimout: 50 })).rejects.toMatchObject({ code: 'PLUGIN_BAD_OPTIONS' })
  })

  it('can be snapshotted and reverted', async () => {
    network = await start(3)
    await count('a')
    const before = network.snapshot()
    await count('a')
    await network.revert(before)
    expect(await count('a')).toBe('2')
  })
})
