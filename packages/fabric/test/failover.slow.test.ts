// @module-tag extended

import { TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { connect } from '@heddle/client'
import { Status } from '@heddle/client/protocol'
import { serveFabric } from '@heddle/fabric'
import { createNetwork, type HeddleError, type Network } from '@heddle/sdk'
import { describe, expect, it, vi } from 'vitest'
import { Relay } from './relay.fixture.ts'
import { ScriptedServer } from './support/chaincode/scripted-chaincode.fixture.ts'
import { LONG_TIMEOUTS, text, twoPeers } from './two-peers.fixture.ts'

const failure = (work: Promise<unknown>) =>
  work.then(
    () => expect.unreachable('the call succeeded'),
    (error: HeddleError) => error,
  )

/** Returns the ID and validation code of each transaction from a block on. */
async function transactionsFrom(network: Network, from: number) {
  const channel = network.channel('main')
  const found: [string, number][] = []
  for await (const block of channel.blocks(from, new AbortController().signal)) {
    for (const [i, code] of block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER).entries())
      found.push([block.envelope(i).txId, code])
    if (block.number === channel.height - 1) break
  }
  return found
}

describe.each([true, false])('a gateway with two peers (session: %s)', (session) => {
  it('stays with one peer, moves when it fails, and does not move back', async () => {
    await using peers = await twoPeers()
    const { first, second } = peers
    const { contract } = await peers.open({ session })
    await contract.submit('put', 'a', '1')
    await expect(contract.submit('refuse')).rejects.toMatchObject({ code: 'ENDORSE_REFUSED' })
    expect(second.connections).toBe(0)
    first.stop()
    await contract.submit('put', 'a', '2')
    await first.start()
    expect(text(await contract.evaluate('get', 'a'))).toBe('2')
    expect(first.connections).toBe(1)
    second.stop()
    // The first peer was dialed a moment ago, which may be too recent for another attempt.
    await expect.poll(() => contract.evaluate('get', 'a').then(text)).toBe('2')
  })

  it('sends the same envelope to the next peer after an unknown outcome, and reports the first copy', async () => {
    await using peers = await twoPeers()
    const sign = vi.fn((message: Uint8Array) => peers.identity.signer!.sign(message))
    const { contract } = await peers.open({ session, identity: { ...peers.identity, signer: { sign } } })
    const from = peers.network.channel('main').height
    peers.first.loseAnswerTo = '/Submit'
    const submitted = await contract.submitAsync('put', 'a', '1')
    expect(sign).toHaveBeenCalledTimes(2)
    expect(await submitted.getStatus()).toMatchObject({ status: 'VALID', blockNumber: from })
    expect(peers.second.calls).not.toContain('Endorse')
    const found = await transactionsFrom(peers.network, from)
    expect(found.filter(([, code]) => code !== TxValidationCode.DUPLICATE_TXID)).toEqual([
      [submitted.getTransactionId(), TxValidationCode.VALID],
    ])
  })

  it('keeps an outcome unknown if the next peer is down or refuses', async () => {
    await using peers = await twoPeers()
    await using other = await twoPeers()
    for (const next of [other.first, peers.second]) {
      const { contract } = await peers.open({ session }, [peers.first.endpoint, next.endpoint])
      peers.first.loseAnswerTo = '/Submit'
      peers.second.stop()
      expect(await failure(contract.submit('put', 'a', '1'))).toMatchObject({ code: 'OUTCOME_UNKNOWN', duty: 'ask-status' })
      await peers.first.start()
    }
  })

  it("reports the next peer's refusal if the first never got the envelope", async () => {
    await using peers = await twoPeers()
    const endorsed = await peers.local.newProposal('put', 'a', '1').endorse()
    const { gateway } = await peers.open({ session })
    peers.first.stop()
    const forged = gateway.newSignedTransaction(endorsed.getBytes(), Uint8Array.of(1))
    await expect(forged.submit()).rejects.toMatchObject({ code: 'SUBMIT_REFUSED' })
  })

  it('stays with its peer if only a stream or connection breaks', async () => {
    await using peers = await twoPeers()
    const { first, second } = peers
    const { contract } = await peers.open({ session })
    for (const step of ['/Endorse', '/Submit', '/CommitStatus'])
      for (const fault of ['resetStreams', 'disconnect'] as const) {
        first.onAnswerLost = () => first[fault]()
        first.loseAnswerTo = step
        await contract.submit('put', `${step} ${fault}`, '1')
        expect(first.loseAnswerTo).toBeUndefined()
      }
    expect(second.connections).toBe(0)
  })

  it('moves on from a peer that hangs', async () => {
    await using peers = await twoPeers()
    const { contract } = await peers.open({ session })
    await contract.submit('put', 'a', '1')
    peers.first.hangs = true
    await Promise.all([contract.submit('put', 'b', '2'), contract.evaluate('get', 'a')])
    const { length } = peers.first.calls.filter((method) => method !== 'Identify')
    expect(text(await contract.evaluate('get', 'b'))).toBe('2')
    expect(peers.first.calls.filter((method) => method !== 'Identify')).toHaveLength(length)
  })

  it('does not read from a peer that lacks its latest transaction', async () => {
    // With the same seed, the second network is like a peer that has not yet got a block.
    await using peers = await twoPeers({ seed: 'same' })
    await using behind = await twoPeers({ seed: 'same' })
    const { gateway, contract } = await peers.open({ session }, [peers.first.endpoint, behind.first.endpoint])
    const transaction = await contract.newProposal('put', 'a', 'new').endorse()
    await (await transaction.submit()).getStatus()
    peers.first.stop()
    const reading = gateway.contract('records').evaluate('get', 'a')
    await expect.poll(() => behind.first.calls.length).toBeGreaterThan(0)
    await behind.local.evaluate('get', 'a')
    await behind.network.gateway('Org1').newTransaction(transaction.getBytes()).submit()
    expect(text(await reading)).toBe('new')
  })

  it('lists what each peer did when none answers', async () => {
    await using peers = await twoPeers()
    const [first, second] = [peers.first.endpoint.address, peers.second.endpoint.address]
    peers.first.stop()
    peers.second.hangs = true
    const impatient = await peers.open({ session, timeouts: { evaluate: 8000 } })
    expect(await failure(impatient.contract.evaluate('get', 'a'))).toMatchObject({
      code: 'EVALUATE_TIMEOUT',
      message: expect.stringMatching(`\n  ${first}: .*ECONNREFUSED.*\n  ${second}: no answer to a heartbeat`),
    })
    peers.second.stop()
    const { contract, channel } = await peers.open({ session })
    for (const [code, call] of [
      ['EVALUATE_UNAVAILABLE', () => contract.evaluate('get', 'a')],
      ['ENDORSE_UNAVAILABLE', () => contract.submit('put', 'a')],
      ['EVENTS_UNAVAILABLE', () => channel.blockEvents()[Symbol.asyncIterator]().next()],
    ] as const)
      expect(await failure(call())).toMatchObject({
        code,
        message: expect.stringMatching(`\n  ${first}: .*ECONNREFUSED.*\n  ${second}: .*ECONNREFUSED`),
        data: { details: [{ node: first }, { node: second }] },
      })
  })
})

it('tries the next peer if a live one does not know the outcome of a submission', async () => {
  await using peers = await twoPeers()
  peers.first.statuses.set('Submit', Status.UNAVAILABLE)
  await (await peers.open({ session: false })).contract.submit('put', 'a', '1')
  expect(peers.second.calls.filter((method) => method !== 'Identify')).toEqual(['Submit'])
})

it.each([
  [[], ['Endorse']],
  ['all', ['Endorse', 'Submit', 'CommitStatus', 'Evaluate']],
] as const)('leaves a peer that finds no endorser only for a trusted one (%j)', async (trustedPeers, atSpare) => {
  await using peers = await twoPeers()
  peers.first.statuses.set('Endorse', Status.UNAVAILABLE)
  const { contract } = await peers.open({ session: false, trustedPeers })
  await contract.submit('put', 'a', '1')
  expect(text(await contract.evaluate('get', 'a'))).toBe('1')
  expect(peers.second.calls.filter((method) => method !== 'Identify')).toEqual(atSpare)
})

it('does not leave a peer that refuses a transaction for its size', async () => {
  await using peers = await twoPeers()
  await using strict = await serveFabric(peers.network, { limits: { messageBytes: 64 * 1024 } })
  const { gateway } = await peers.open({}, [{ address: strict.address('peer0.org1')!, tls: false }, peers.second.endpoint])
  const large = await peers.local.newProposal('blob', '100000').endorse()
  await expect(gateway.newTransaction(large.getBytes()).submit()).rejects.toMatchObject({ code: 'SUBMIT_REFUSED' })
  expect(peers.second.connections).toBe(0)
})

it.each([Status.NOT_FOUND, Status.RESOURCE_EXHAUSTED])(
  'does not move if its peer answers a listener with status %i',
  async (status) => {
    await using peers = await twoPeers()
    using third = await Relay.to(peers.second.target)
    peers.first.statuses.set('ChaincodeEvents', status)
    peers.second.statuses.set('ChaincodeEvents', Status.UNAVAILABLE)
    const { channel, contract } = await peers.open({ session: false }, [
      peers.first.endpoint,
      peers.second.endpoint,
      third.endpoint,
    ])
    await contract.submit('put', 'a', '1')
    for await (const _ of channel.chaincodeEvents('records', { startBlock: 0 })) break
    await contract.evaluate('get', 'a')
    expect(third.calls).toContain('ChaincodeEvents')
    expect(third.calls).not.toContain('Evaluate')
  },
)

it('moves without a failed call while its peer drains', async () => {
  await using peers = await twoPeers()
  const direct = ['peer0.org1', 'peer1.org1'].map((peer) => ({ address: peers.services.address(peer)!, tls: false }) as const)
  const { contract } = await peers.open({}, direct)
  let stopping: Promise<void> | undefined
  const submitAll = async (client: number) => {
    for (let i = 0; i < 10; i++) {
      await contract.submit('put', `${client} ${i}`, '1')
      if (i === 3) stopping ??= peers.services.stop(['peer0.org1'])
    }
  }
  await Promise.all(Array.from({ length: 20 }, (_, client) => submitAll(client)))
  await stopping
})

it("uses only its own organization's peers of a profile, unless it names others", async () => {
  await using peers = await twoPeers()
  const profile = {
    client: { organization: 'Org1' },
    organizations: { Org1: { mspid: 'Org1MSP', peers: ['own'] }, Org2: { mspid: 'Org2MSP', peers: ['other'] } },
    peers: { other: { url: `grpc://${peers.second.endpoint.address}` }, own: { url: `grpc://${peers.first.endpoint.address}` } },
  }
  peers.first.stop()
  await expect((await peers.open({}, profile)).contract.evaluate('get', 'a')).rejects.toThrow(/^own: No connection/)
  expect(peers.second.connections).toBe(0)
  await (await peers.open({ peer: ['own', 'other'] }, profile)).contract.evaluate('get', 'a')
})

it.each([1, 2])('goes on when all its %i peers come back with a new ledger', async (count) => {
  await using peers = await twoPeers({ seed: 'same' })
  await using restarted = await twoPeers({ seed: 'same' })
  const { contract } = await peers.open({}, [peers.first.endpoint, restarted.second.endpoint].slice(0, count))
  await contract.submit('put', 'a', '1')
  peers.first.target = restarted.first.target
  peers.first.disconnect()
  expect(text(await contract.evaluate('get', 'a'))).toBe('')
})

it('does not take a peer that hangs for one that has lost its transaction', async () => {
  await using peers = await twoPeers({ seed: 'same' })
  await using behind = await twoPeers({ seed: 'same' })
  const { contract } = await peers.open({ timeouts: { ...LONG_TIMEOUTS, evaluate: 7000 } }, [
    peers.first.endpoint,
    behind.first.endpoint,
  ])
  await contract.submit('put', 'a', '1')
  peers.first.hangs = true
  peers.first.disconnect()
  await expect(contract.evaluate('get', 'a')).rejects.toMatchObject({ code: 'EVALUATE_TIMEOUT' })
})

it('keeps no connection from the attempts that it made during an outage', async () => {
  await using peers = await twoPeers()
  const { gateway, contract } = await peers.open({}, peers.first.endpoint)
  peers.first.stop()
  await failure(contract.evaluate('get', 'a'))
  gateway.close()
  await peers.first.start()
  // grpc-js makes the attempt that it has scheduled.
  await expect.poll(() => peers.first.connections).toBeGreaterThan(0)
  await expect.poll(() => peers.first.openConnections).toBe(0)
})

it('does not report a transaction as refused if the gateway closes after its submission', async () => {
  await using peers = await twoPeers()
  const { gateway, contract } = await peers.open({ session: false })
  peers.first.onRequest = (method) => method === 'Submit' && gateway.close()
  expect(await failure(contract.submit('put', 'a', '1'))).toMatchObject({ duty: 'ask-status' })
})

it('sends a proposal again until the chaincode has finished the copy whose answer was lost', async () => {
  const server = await ScriptedServer.listen()
  await using _ = { [Symbol.asyncDispose]: () => server.stop() }
  const registering = server.connection().then(async (connection) => ({ connection, ready: await connection.register('slow') }))
  await using network = await createNetwork({
    organizations: ['Org1'],
    chaincodes: { slow: { server: server.address } },
    debug: { determinism: false },
    log: { level: 'silent' },
  })
  await using services = await serveFabric(network)
  using relay = await Relay.to(services.address('peer0.org1')!)
  const identity = network.organization('Org1').identity('client')
  using gateway = await connect(relay.endpoint, { identity, channel: 'main', session: false, timeouts: LONG_TIMEOUTS })
  const submitting = gateway.contract('slow').submit('work')
  const { connection } = await registering
  const firstCopy = await connection.next()
  relay.disconnect()
  await expect.poll(() => relay.calls.filter((method) => method === 'Endorse').length).toBeGreaterThan(2)
  connection.complete(firstCopy, 'lost')
  connection.complete(await connection.next(), 'kept')
  expect(text(await submitting)).toBe('kept')
})
