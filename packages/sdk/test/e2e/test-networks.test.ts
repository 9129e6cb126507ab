import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, defineChaincode, manualClock, type Network } from '@heddle/sdk'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { LifecycleClient } from '../../src/admin/chaincode/lifecycle-client.ts'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'

const two = (): Promise<Network> =>
  createNetwork({
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
  })
const commitHashes = (network: Network): Set<string> => new Set(network.peers.map((peer) => peer.commitHash('main')))

describe('snapshot and revert', () => {
  it('undo later deployments, so their versions can be reused', async () => {
    await using network = await two()
    const snapshot = network.snapshot()
    for (const answer of ['first', 'second']) {
      const chaincode = defineChaincode({ get: async () => answer })
      await network.channel('main').deploy('asset', { chaincode, version: '2', endorsement: BOTH })
      await network.channel('main').deploy('other', { chaincode, endorsement: BOTH })
      const gateway = network.gateway('Org1')
      expect(text(await gateway.contract('asset').evaluate('get', 'a'))).toBe(answer)
      expect(text(await gateway.contract('other').evaluate('get', 'a'))).toBe(answer)
      await network.revert(snapshot)
      expect(text(await gateway.contract('asset').evaluate('get', 'a'))).toBe('')
      await expect(gateway.contract('other').evaluate('get', 'a')).rejects.toMatchObject({ code: 'EVALUATE_REFUSED' })
    }
  })

  it('undo config updates, including an added organization', async () => {
    await using network = await two()
    const snapshot = network.snapshot()
    for (let round = 0; round < 2; round++) {
      await network.channel('main').addOrganization('Org3')
      await network.channel('main').setBatchTimeout(123)
      await network.gateway('Org3').contract('asset').submit('put', 'a', '3')
      await network.revert(snapshot)
      expect(network.peers.map(({ name }) => name)).toEqual(['peer0.org1', 'peer0.org2'])
      expect(network.channel('main').config.sequence).toBe(0)
      await expect(network.gateway('Org3').contract('asset').submit('put', 'a', '4')).rejects.toMatchObject({
        code: 'ENDORSE_REFUSED',
      })
      expect(text(await network.gateway('Org1').contract('asset').evaluate('get', 'a'))).toBe('')
    }
    await network.gateway('Org1').contract('asset').submit('put', 'a', '5')
    await network.channel('main').synchronize()
    expect(commitHashes(network).size).toBe(1)
  })

  it('undo revocations, so a later revocation does not include them', async () => {
    await using network = await two()
    const organization = network.organization('Org1')
    await organization.enroll('alice')
    await organization.enroll('bob')
    const snapshot = network.snapshot()
    const put = (name: string) => organization.gateway(name).contract('asset').submit('put', 'a', name)
    await network.channel('main').revoke('Org1', 'alice')
    await expect(put('alice')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
    await network.revert(snapshot)
    await network.channel('main').revoke('Org1', 'bob')
    await expect(put('bob')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
    await put('alice')
  })

  it('fail in-flight calls and keep the network running', async () => {
    await using network = await two()
    const contract = network.gateway('Org1').contract('asset')
    const snapshot = network.snapshot()
    const underWay = Array.from({ length: 20 }, (_, i) => contract.submit('put', `k${i}`, '1'))
    const outcomes = Promise.allSettled(underWay)
    await network.revert(snapshot)
    for (const outcome of await outcomes)
      if (outcome.status === 'rejected')
        expect(outcome.reason).toMatchObject({ code: expect.any(String), duty: expect.any(String) })
    await contract.submit('put', 'after', '1')
    await network.channel('main').synchronize()
    expect(commitHashes(network).size).toBe(1)
  })

  it('keep in-flight transactions off the reverted ledgers, however many are waiting to be signed', async () => {
    await using network = await two()
    const contract = network.gateway('Org1').contract('asset')
    const snapshot = network.snapshot()
    const outcomes = Promise.allSettled(Array.from({ length: 200 }, (_, i) => contract.submit('put', `k${i}`, '1')))
    await network.revert(snapshot)
    expect(new Set((await outcomes).map(({ status }) => status))).toEqual(new Set(['rejected']))
    await contract.submit('put', 'after', '1')
    for (let i = 0; i < 200; i++) expect(text(await contract.evaluate('get', `k${i}`))).toBe('')
  })

  it('keep a transaction that is waiting for an orderer off the reverted ledgers', async () => {
    await using network = await two()
    const contract = network.gateway('Org1').contract('asset')
    const snapshot = network.snapshot()
    const transaction = await contract.newProposal('put', 'a', '1').endorse()
    await network.orderers[0]!.stop()
    const submitted = transaction.submit()
    await Promise.all([expect(submitted).rejects.toMatchObject({ code: 'SUBMIT_UNAVAILABLE' }), network.revert(snapshot)])
    await contract.submit('put', 'after', '1')
    expect(text(await contract.evaluate('get', 'a'))).toBe('')
  })

  it('serialize concurrent reverts and a stop', async () => {
    const network = await two()
    const contract = network.gateway('Org1').contract('asset')
    const snapshot = network.snapshot()
    await Promise.all([network.revert(snapshot), network.revert(snapshot)])
    await contract.submit('put', 'a', '1')
    const last = network.revert(snapshot)
    const stopped = network.stop()
    await expect(last).rejects.toMatchObject({ code: 'NETWORK_STOPPED' })
    await stopped
    await expect(network.revert(snapshot)).rejects.toMatchObject({ code: 'NETWORK_STOPPED' })
  })

  it('close event streams opened before the revert', async () => {
    await using network = await two()
    const contract = network.gateway('Org1').contract('asset')
    const snapshot = network.snapshot()
    const seen: number[] = []
    const startBlock = network.channel('main').height
    const reading = (async () => {
      for await (const { number } of network.gateway('Org1').channel('main').blockEvents({ startBlock })) seen.push(number)
    })()
    await contract.submit('put', 'a', '1')
    await contract.submit('put', 'b', '1')
    await network.revert(snapshot)
    await reading.catch(() => {})
    expect(seen.length).toBeLessThanOrEqual(2)
  })

  it('do not let a busy event reader continue in the new history', async () => {
    await using network = await two()
    const contract = network.gateway('Org1').contract('asset')
    const snapshot = network.snapshot()
    await contract.submit('put', 'a', '1')
    await expect(
      (async () => {
        for await (const { number } of network.gateway('Org1').channel('main').blockEvents({ startBlock: 0 })) {
          if (number > 0) throw new Error(`block ${number} of after the revert`)
          await network.revert(snapshot)
          await contract.submit('put', 'b', '1')
        }
      })(),
    ).rejects.toMatchObject({ code: 'EVENTS_UNAVAILABLE' })
  })

  it('undo changes that were not awaited, at whatever point the revert interrupts them', async () => {
    await using network = await two()
    const channel = network.channel('main')
    const snapshot = network.snapshot()
    const { height } = channel
    for (let ticks = 0; ticks < 60; ticks += 4) {
      const changes = Promise.allSettled([
        network.organization('Org2').addPeer('late.org2'),
        channel.deploy('late', { chaincode: asset, version: `${ticks}` }),
        ticks % 8 === 0 ? channel.addOrganization('Late') : channel.setBatchTimeout(100 + ticks),
      ])
      const dropped = network.peers.find(({ name }) => name === 'late.org2')
      for (let i = 0; i < ticks; i++) await new Promise((resolve) => setImmediate(resolve))
      await network.revert(snapshot)
      for (const change of await changes)
        if (change.status === 'rejected') expect(change.reason).toMatchObject({ code: expect.any(String) })
      expect([channel.height, channel.config.sequence, network.peers.length]).toEqual([height, 0, 2])
      await expect(dropped?.start() ?? Promise.reject({ code: 'NODE_STOPPED' })).rejects.toMatchObject({ code: 'NODE_STOPPED' })
    }
    await network.gateway('Org1').contract('asset').submit('put', 'a', '1')
    await channel.synchronize()
    expect(commitHashes(network).size).toBe(1)
  })

  it('end a deployment that was about to approve its definition', async () => {
    await using network = await two()
    const channel = network.channel('main')
    const snapshot = network.snapshot()
    const { height } = channel
    const [reached, reverted] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const original = LifecycleClient.prototype.approve
    using _ = vi.spyOn(LifecycleClient.prototype, 'approve').mockImplementation(async function (this: LifecycleClient, ...args) {
      reached.resolve()
      await reverted.promise
      return Reflect.apply(original, this, args)
    })
    const deployed = channel.deploy('late', { chaincode: asset })
    await reached.promise
    await network.revert(snapshot)
    reverted.resolve()
    await expect(deployed).rejects.toMatchObject({ code: 'GATEWAY_REVERTED' })
    await channel.synchronize()
    expect(channel.height).toBe(height)
  })

  it('reject an invalid or foreign snapshot and keep the network running', async () => {
    await using network = await two()
    await using other = await two()
    const contract = network.gateway('Org1').contract('asset')
    await contract.submit('put', 'a', '1')
    for (const snapshot of [undefined, {}, other.snapshot()])
      await expect(network.revert(snapshot as never)).rejects.toMatchObject({ code: 'NETWORK_WRONG_SNAPSHOT' })
    await contract.submit('put', 'b', '1')
  })

  it('require an in-memory network', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-e2e-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    await using network = await createNetwork({ organizations: ['Org1'], base: import.meta.url, storage: { folder } })
    expect(() => network.snapshot()).toThrow(expect.objectContaining({ code: 'NETWORK_NOT_IN_MEMORY' }))
  })
})

describe('stopping a network', () => {
  it('closes event streams without an error, which a background listener could not catch', async () => {
    const network = await two()
    const channel = network.gateway('Org1').channel('main')
    const startBlock = network.channel('main').height
    const listen = async (stream: AsyncIterable<unknown>) => {
      let events = 0
      for await (const _ of stream) events++
      return events
    }
    const listeners = [
      listen(channel.blockEvents({ startBlock })),
      listen(channel.blockEvents()),
      listen(channel.chaincodeEvents('asset')),
      listen(network.channel('main').blocks(startBlock, new AbortController().signal)),
    ]
    await channel.contract('asset').submit('put', 'a', '1')
    await network.stop()
    expect(await Promise.all(listeners)).toEqual([1, 1, 1, 1])
  })
})

describe('a seed', () => {
  const run = async (seed: string) => {
    await using network = await createNetwork({
      organizations: ['Org1', 'Org2'],
      base: import.meta.url,
      seed,
      clock: manualClock(Date.UTC(2031, 0, 1)),
      chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
    })
    const ids: string[] = []
    for (const key of ['a', 'b', 'c']) {
      const proposal = network.gateway('Org1').contract('asset').newProposal('put', key, '1')
      ids.push(proposal.getTransactionId())
      await (await (await proposal.endorse()).submit()).getStatus()
    }
    const { certificate, privateKey } = network.organization('Org2').identity('admin')
    const genesis = Buffer.from((await network.channel('main').block(0))!.hash()).toString('hex')
    await network.channel('main').synchronize()
    const hashes = network.peers.map((peer) => peer.commitHash('main'))
    return { ids, certificate, privateKey, genesis, hashes, contents: await network.peers[0]!.contentHash('main') }
  }

  it('creates the same identity regardless of enrollment order, so tests can run alone or reordered', async () => {
    const enrolled = async (...names: string[]) => {
      await using network = await createNetwork({
        organizations: ['Org1'],
        seed: 'order',
        clock: manualClock(Date.UTC(2031, 0, 1)),
      })
      const organization = network.organization('Org1')
      for (const name of names) await organization.enroll(name)
      const first = organization.identity('alice')
      const second = await organization.renew('alice')
      expect(second.privateKey).not.toBe(first.privateKey)
      return [first, second].map(({ certificate, privateKey }) => certificate + privateKey)
    }
    expect(await enrolled('alice')).toEqual(await enrolled('bob', 'carol', 'alice'))
  })

  it('determines identities, the genesis block, transaction IDs and hashes', async () => {
    const first = await run('one')
    expect(await run('one')).toEqual(first)
    const other = await run('two')
    expect(other.ids).not.toEqual(first.ids)
    expect(other.genesis).not.toBe(first.genesis)
    expect(other.privateKey).not.toBe(first.privateKey)
    // The content hash does not depend on which identity wrote the data.
    expect(other.contents).toBe(first.contents)
  })
})

describe('a manual clock', () => {
  it('determines when certificates expire', async () => {
    const clock = manualClock(Date.UTC(2031, 0, 1))
    await using network = await createNetwork({
      organizations: ['Org1'],
      base: import.meta.url,
      clock,
      chaincodes: { asset: { chaincode: asset } },
    })
    const contract = network.gateway('Org1').contract('asset')
    const prepared = await contract.newProposal('put', 'a', '1').endorse()
    clock.advance(20 * 365 * 86_400_000)
    await expect(contract.submit('put', 'a', '2')).rejects.toMatchObject({
      code: 'ENDORSE_REFUSED',
      data: { details: [{ code: 'ENDORSER_IDENTITY_EXPIRED' }] },
    })
    await expect(prepared.submit()).rejects.toMatchObject({ code: 'SUBMIT_REFUSED' })
  })
})

describe('many networks in one process', () => {
  it('share no identities, clocks or ledgers, and stop independently', async () => {
    const count = 8
    const clocks = Array.from({ length: count }, (_, i) => manualClock(Date.UTC(2030 + i, 0, 1)))
    const networks = await Promise.all(
      clocks.map((clock) =>
        createNetwork({
          organizations: ['Org1', 'Org2'],
          base: import.meta.url,
          clock,
          chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
        }),
      ),
    )
    const submit = (network: Network, i: number) => network.gateway('Org1').contract('asset').submit('add', 'sum', String(i))
    await Promise.all(
      networks.flatMap((network, i) => [submit(network, i), network.gateway('Org2').contract('asset').evaluate('get', 'x')]),
    )
    // One network rejects another network's client, although the names are the same.
    const foreign = networks[1]!.gateway(networks[0]!.organization('Org1').identity('client'))
    await expect(foreign.contract('asset').submit('put', 'a', '1')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
    await networks[0]!.stop()
    await Promise.all(networks.slice(1).map((network, i) => submit(network, i + 1)))
    const sums = networks.slice(1).map((network) => network.gateway('Org1').contract('asset').evaluate('get', 'sum'))
    expect((await Promise.all(sums)).map(text)).toEqual(Array.from({ length: count - 1 }, (_, i) => String(2 * (i + 1))))
    for (const [i, network] of networks.slice(1).entries()) {
      const block = await network.channel('main').block(network.channel('main').height - 1)
      expect(Number(block?.envelope(0).channelHeader.timestamp?.seconds)).toBe(Date.UTC(2031 + i, 0, 1) / 1000)
      await network.stop()
    }
  })
})

describe('fake timers of the test runner', () => {
  it('do not block a network, including the set that Jest fakes', async () => {
    onTestFinished(() => void vi.useRealTimers())
    const jest = ['Date', 'hrtime', 'performance', 'queueMicrotask', 'setImmediate', 'setInterval', 'setTimeout'] as const
    vi.useFakeTimers({ toFake: [...jest] })
    await using network = await two()
    const contract = network.gateway('Org1').contract('asset')
    await contract.submit('put', 'a', '1')
    expect(text(await contract.evaluate('get', 'a'))).toBe('1')
  })
})

describe('an error thrown by chaincode', () => {
  it("becomes the cause of the caller's error, with its stack trace", async () => {
    const broken = new TypeError('it is broken')
    const faulty = defineChaincode({
      break: async () => {
        throw broken
      },
    })
    await using network = await createNetwork({ organizations: ['Org1'], chaincodes: { faulty: { chaincode: faulty } } })
    const contract = network.gateway('Org1').contract('faulty')
    await expect(contract.evaluate('break')).rejects.toMatchObject({ code: 'EVALUATE_REFUSED', cause: broken })
    await expect(contract.submit('break')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED', cause: { cause: broken } })
  })
})
