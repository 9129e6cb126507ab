import { X509Certificate } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SerializedIdentity } from '@heddle/api/model'
import { systemClock } from '@heddle/api/utilities'
import { quorumWire } from '@heddle/consensus-kit/quorum'
import { manualClock } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { textsOf, until } from '@heddle/testkit'
import { describe, expect, it, onTestFinished } from 'vitest'
import { bftMetadata } from '../src/index.ts'
import { BftNetwork, QUICK, STEADY, WAIT_TIMEOUT_MS } from './support/network.fixture.ts'

const DAY_MS = 24 * 3_600_000
const [FIRST, SECOND, THIRD, FOURTH, FIFTH] = [0, 1, 2, 3, 4].map((i) => `orderer${i}.orderer`) as [
  string,
  string,
  string,
  string,
  string,
]

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-bft-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}

const identityOf = (bft: BftNetwork, name: string): Uint8Array => bft.network.organization('Orderer').identity(name).identity

async function textsAt(bft: BftNetwork, name: string, from: number): Promise<string[]> {
  const orderer = bft.network.orderer(name)
  const numbers = Array.from({ length: orderer.height('main')! - from }, (_, i) => from + i)
  return textsOf(await Promise.all(numbers.map(async (number) => (await orderer.api.block('main', number))!)))
}

describe('leader change', () => {
  it('replaces a killed leader, which catches up when it returns', async () => {
    await using bft = await BftNetwork.start(QUICK)
    expect(await bft.count()).toBe(1)
    const killed = await bft.leader()
    await bft.network.orderer(killed).kill()
    for (const expected of [2, 3, 4]) expect(await bft.count()).toBe(expected)
    await bft.network.orderer(killed).start()
    await bft.leveled()
    // From here on, no block is possible without the vote of the node that returned.
    await bft.network.orderer(bft.names.find((name) => name !== killed)!).kill()
    expect(await bft.count()).toBe(5)
  })

  it('hands over at once when the leader stops gracefully', async () => {
    await using bft = await BftNetwork.start(STEADY)
    await bft.network.orderer(FIRST).stop()
    expect(await bft.count()).toBe(1)
    expect(bft.status(THIRD).leaderNode).toBe(SECOND)
  })

  it('replaces a leader that sends heartbeats and no proposals, under a manual clock', async () => {
    await using bft = await BftNetwork.start(QUICK, { clock: manualClock(Date.UTC(2031, 0, 1)) })
    const mute = await bft.leader()
    bft.isLost = (from, _, { type }) => from === mute && type !== 'heartbeat'
    expect(await bft.count()).toBe(1)
  })

  it('replaces a leader that keeps producing blocks without one envelope', async () => {
    await using bft = await BftNetwork.start({ ...STEADY, censorshipTimeout: 300, outcomeTimeout: 300_000 })
    bft.isLost = (_, to, { type }) => to === FIRST && type === 'pieces'
    let isOrdered = false
    const censored = bft.broadcast(THIRD, await bft.envelope('censored')).finally(() => {
      isOrdered = true
    })
    while (!isOrdered) await bft.broadcast(FIRST, await bft.envelope('favored'))
    expect(await textsAt(bft, THIRD, await censored)).toContain('censored')
    expect(bft.status(THIRD).leaderNode).not.toBe(FIRST)
  })

  it('orders the block that was locked when all consenters were killed', async () => {
    await using bft = await BftNetwork.start(QUICK)
    const height = await bft.leveled()
    const committed = new Set<string>()
    bft.isLost = (from, _, { type }) => type === 'commit' && committed.add(from).size > 0
    const outcome = bft.broadcast(FIRST, await bft.envelope('locked')).catch((error: unknown) => error)
    await until(WAIT_TIMEOUT_MS, () => committed.size === 4, 'all to commit')
    for (const orderer of bft.network.orderers) await orderer.kill()
    expect(await outcome).toMatchObject({ duty: 'ask-status' })
    bft.isLost = () => false
    // The envelope is now only in the vote logs, and its proposer stays down.
    for (const name of [SECOND, THIRD, FOURTH]) await bft.network.orderer(name).start()
    await until(WAIT_TIMEOUT_MS, () => bft.network.orderer(SECOND).height('main')! > height, 'the block')
    expect(await textsAt(bft, SECOND, height)).toEqual(['locked'])
  })
})

describe('envelopes', () => {
  it('are ordered once when sent to one follower, to all, and again after a restart', async () => {
    await using bft = await BftNetwork.start(STEADY)
    const height = await bft.leveled()
    const [one, two] = [await bft.envelope('one'), await bft.envelope('two')]
    expect(await bft.broadcast(FOURTH, one)).toBe(height)
    expect(await Promise.all(bft.names.map((name) => bft.broadcast(name, two)))).toEqual(Array(4).fill(height + 1))
    await bft.network.orderer(THIRD).kill()
    await bft.network.orderer(THIRD).start()
    expect(await Promise.all(bft.names.map((name) => bft.broadcast(name, one)))).toEqual(Array(4).fill(height))
    expect(await textsAt(bft, FIRST, height)).toEqual(['one', 'two'])
    expect(bft.names.map((name) => bft.status(name).pending)).toEqual([0, 0, 0, 0])
  })

  it('are refused if no other consenter has them, and otherwise get an unknown outcome, while there is no quorum', async () => {
    await using bft = await BftNetwork.start(STEADY)
    const timeouts = { roundTimeout: 150, heartbeat: 20, censorshipTimeout: 200, outcomeTimeout: 300 }
    await bft.network.channel('main').update((config) => configEdits.setConsensusMetadata(config, bftMetadata(timeouts)))
    await bft.leveled()
    bft.isLost = () => true
    await expect(bft.broadcast(SECOND, await bft.envelope('lost'))).rejects.toMatchObject({ duty: 'retry' })
    const { host, service } = bft.probe(SECOND)
    const [shared, other] = [await bft.envelope('shared'), bft.probe(THIRD).host]
    service.receive(
      THIRD,
      quorumWire.encode(host.genesisHash, 1, { type: 'have', isOwn: true, ids: [quorumWire.idOf(shared)] }),
      other.identity,
    )
    await expect(bft.broadcast(SECOND, shared)).rejects.toMatchObject({ code: 'ORDER_OUTCOME_UNKNOWN' })
    await expect.poll(() => bft.probe(SECOND).service.notReadyReason).toBe('only 1 consenters are reachable, and a block needs 3')
  })

  it('are the only cause of blocks: an idle channel sends nothing but heartbeats', async () => {
    await using bft = await BftNetwork.start(STEADY)
    await bft.count()
    const height = await bft.leveled()
    const sent: string[] = []
    bft.isLost = (_, __, { type }) => sent.push(type) < 0
    await until(WAIT_TIMEOUT_MS, () => sent.length >= 300, 'heartbeats')
    // The votes of the slowest consenter may trail the last block.
    expect(new Set(sent.slice(200))).toEqual(new Set(['heartbeat']))
    expect(await bft.leveled()).toBe(height)
  })
})

describe('catch-up', () => {
  it('fetches the blocks of a leader that never sends its proposals to this consenter', async () => {
    await using bft = await BftNetwork.start(STEADY)
    bft.isLost = (_, to, { type }) => to === FOURTH && type === 'proposal'
    const envelope = await bft.envelope('withheld')
    expect(await textsAt(bft, FOURTH, await bft.broadcast(FOURTH, envelope))).toEqual(['withheld'])
  })

  it('crosses a config block that was ordered while the consenter was down', async () => {
    await using bft = await BftNetwork.start(STEADY)
    await bft.network.orderer(FOURTH).kill()
    await bft.network.channel('main').update((config) => configEdits.setBatchSize(config, { maxMessageCount: 7 }))
    await bft.count()
    await bft.network.orderer(FOURTH).start()
    await bft.network.orderer(THIRD).kill()
    expect(await bft.count()).toBe(2)
  })
})

describe('consenters', () => {
  it('can be removed, even the leader, and added, one at a time', async () => {
    await using bft = await BftNetwork.start(STEADY, { orderers: 5 })
    const channel = bft.network.channel('main')
    await channel.update((config) => configEdits.removeConsenter(config, 1))
    expect(await bft.count()).toBe(1)
    await bft.leveled()
    expect(bft.status(FIRST)).toMatchObject({ role: 'none', quorum: 3 })
    await expect(bft.broadcast(FIRST, await bft.envelope('x'))).rejects.toMatchObject({ code: 'ORDER_UNAVAILABLE' })
    await expect(channel.update((config) => configEdits.removeConsenter(config, 2))).rejects.toThrow(/needs 4 to 256 consenters/)

    const identity = identityOf(bft, FIRST)
    await channel.update((config) => configEdits.addConsenter(config, { name: FIRST, mspId: 'OrdererMSP', identity }))
    await bft.network.orderer(FIFTH).kill()
    expect(await bft.count()).toBe(2)
    expect(bft.status(FIRST)).toMatchObject({ node: 6, role: 'follower', quorum: 4 })
  })

  it('resume from their folders, and keep ordering across the renewal and the expiry of their certificates', async () => {
    const storage = { folder: await temporaryFolder() }
    const start = (days: number) =>
      BftNetwork.start(QUICK, { storage, clock: { ...systemClock, now: () => Date.now() + days * DAY_MS } })
    const expiry = (bft: BftNetwork, name: string) =>
      new X509Certificate(SerializedIdentity.decode(identityOf(bft, name)).idBytes).validToDate.getTime()
    let original: number
    {
      await using bft = await start(0)
      original = expiry(bft, FIRST)
      expect(await bft.count()).toBe(1)
    }
    const daysLeft = (original - Date.now()) / DAY_MS
    {
      await using bft = await start(daysLeft - 10)
      await expect.poll(() => bft.names.every((name) => expiry(bft, name) > original + DAY_MS)).toBe(true)
      expect(await bft.count()).toBe(2)
    }
    await using bft = await start(daysLeft + 10)
    expect(await bft.count()).toBe(3)
    const identity = identityOf(bft, SECOND)
    await bft.network.channel('main').update((config) => configEdits.setConsenterIdentity(config, 2, identity))
    await bft.network.orderer(THIRD).kill()
    expect(await bft.count()).toBe(4)
  })

  it('must be at least four, with consistent options', async () => {
    await expect(BftNetwork.start(QUICK, { orderers: 3 })).rejects.toThrow(/4/)
    await expect(BftNetwork.start({ roundTimeout: 100, heartbeat: 50 })).rejects.toMatchObject({ code: 'BFT_BAD_OPTIONS' })
  })
})
