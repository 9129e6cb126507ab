// @module-tag extended

import { finish } from '@heddle/api/internal/model/steps'
import { EnvelopeView } from '@heddle/api/ledger'
import {
  ChaincodeAction,
  ChaincodeActionPayload,
  Envelope,
  Payload,
  PreparedTransaction,
  ProposalResponsePayload,
  Transaction,
} from '@heddle/api/model'
import { SignatureChecks } from '@heddle/core/internal/validate/signature-checks'
import { checkStructure } from '@heddle/core/internal/validate/transaction-structure'
import { HeddleError, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  type Actor,
  client,
  endorserOf,
  expectHealthy,
  expectVerified,
  member,
  orderingOf,
  payloadOf,
  proposalBytes,
  proposedTransaction,
  signedEnvelope,
  signedProposal,
  startNetwork,
  untrusted,
} from './bad-input.fixture.ts'

const LIMIT = 100
let network: Network
let mallory: Actor
beforeAll(async () => {
  network = await startNetwork({ limits: { concurrentEndorsements: LIMIT } })
  mallory = await member(network)
})
afterAll(() => network.stop())

async function count(work: readonly Promise<unknown>[]): Promise<Record<string, number>> {
  const counts: Record<string, number> = {}
  for (const outcome of await Promise.allSettled(work)) {
    if (outcome.status === 'rejected') expect(outcome.reason).toBeInstanceOf(HeddleError)
    const code = outcome.status === 'fulfilled' ? 'taken' : (outcome.reason as HeddleError).code
    counts[code] = (counts[code] ?? 0) + 1
  }
  return counts
}

describe('a flood', () => {
  it('of proposals is rejected above the concurrency limit, not queued', async () => {
    const proposals = Array.from({ length: 3_000 }, () => signedProposal(mallory, { args: ['get', 'a'] }))
    const counts = await count(proposals.map((bytes) => endorserOf(network).processProposal(bytes)))
    // A proposal takes its slot once its signature is verified, by when earlier ones may have finished.
    expect(counts).toEqual({ taken: expect.any(Number), ENDORSER_OVERLOADED: 3_000 - counts.taken! })
    expect(counts.taken).toBeGreaterThanOrEqual(LIMIT)
    await expectHealthy(network)
  })

  it('of proposals from local gateways is queued and served in full', async () => {
    const gateway = network.gateway(client(mallory))
    const counts = await count(
      Array.from({ length: 1_000 }, () => gateway.contract('asset').newProposal('put', 'a', '1').endorse()),
    )
    expect(counts).toEqual({ taken: 1_000 })
    await expectHealthy(network)
  })

  it('of envelopes from non-members or with invalid signatures is neither ordered nor retained', async () => {
    const evil = untrusted()
    const wrong = { ...mallory, sign: evil.sign }
    const height = network.channel('main').height
    const flood = Array.from({ length: 3_000 }, (_, i) => {
      const by = i % 2 === 0 ? evil : wrong
      return orderingOf(network).broadcast(signedEnvelope(by, payloadOf(by.identity, Buffer.alloc(2_000))))
    })
    // An honest client is served during the flood.
    await network.gateway('Org1').contract('asset').submit('put', 'in the midst', '1')
    expect(await count(flood)).toEqual({ ORDER_FORBIDDEN: 3_000 })
    expect(network.channel('main').height).toBe(height + 1)
    await expectHealthy(network)
  })

  it('of large envelopes is bounded by the limit on bytes in flight', async () => {
    const data = Buffer.alloc(9_000_000)
    const envelopes = Array.from({ length: 2 }, (_, i) =>
      signedEnvelope(mallory, payloadOf(mallory.identity, data, { nonce: Buffer.alloc(24, i) })),
    )
    // Identical envelopes are deduplicated, so each copy gets its own signature.
    const copies = Array.from({ length: 32 }, (_, i) => {
      const { payload } = Envelope.decode(envelopes[i % 2]!)
      return Envelope.encode({ payload, signature: mallory.sign(payload) })
    })
    const work = copies.map((bytes) => orderingOf(network).broadcast(bytes))
    expect(orderingOf(network).status().inFlight.bytes).toBeLessThanOrEqual(256 * 1024 * 1024)
    const counts = await count(work)
    expect(counts.ORDERER_OVERLOADED).toBeGreaterThan(0)
    await expectHealthy(network)
  })

  it('of event streams that are never read buffers nothing', async () => {
    const gateway = network.gateway('Org1')
    const streams = Array.from({ length: 2_000 }, () =>
      gateway.channel('main').blockEvents({ startBlock: 0 })[Symbol.asyncIterator](),
    )
    // Half of the streams read one block and then stop.
    await Promise.all(streams.slice(1_000).map((stream) => stream.next()))
    await expectHealthy(network)
    gateway.close()
    await Promise.all(streams.map((stream) => stream.return?.()))
    await expectHealthy(network)
  })

  it('of idle event streams ends when the gateway closes', async () => {
    const gateway = network.gateway('Org1')
    const waiting = Array.from({ length: 2_000 }, () =>
      gateway.channel('main').chaincodeEvents('asset')[Symbol.asyncIterator]().next(),
    )
    await expectHealthy(network)
    gateway.close()
    for (const { done } of await Promise.all(waiting)) expect(typeof done).toBe('boolean')
  })
})

describe('signatures that are expensive to verify', () => {
  /** Returns a transaction with results of this size and one endorsement per endorser. */
  async function heavy(size: number, endorsers: readonly Uint8Array[]): Promise<Uint8Array> {
    const bytes = proposedTransaction(proposalBytes(mallory.identity))
    const transaction = await network.gateway(client(mallory)).newProposal(bytes).endorse()
    const { header, data } = Payload.decode(PreparedTransaction.decode(transaction.getBytes()).envelope!.payload)
    const [first] = Transaction.decode(data).actions
    const action = ChaincodeActionPayload.decode(first!.payload)
    const response = ProposalResponsePayload.decode(action.action!.proposalResponsePayload)
    const extension = ChaincodeAction.decode(response.extension)
    const proposalResponsePayload = ProposalResponsePayload.encode({
      ...response,
      extension: ChaincodeAction.encode({ ...extension, response: { status: 200, message: '', payload: new Uint8Array(size) } }),
    })
    const endorsements = endorsers.map((endorser) => ({ endorser, signature: new Uint8Array(64) }))
    const inner = ChaincodeActionPayload.encode({ ...action, action: { proposalResponsePayload, endorsements } })
    const payload = Payload.encode({ header, data: Transaction.encode({ actions: [{ header: first!.header, payload: inner }] }) })
    return signedEnvelope(mallory, payload)
  }

  it('verifies thousands of endorsements of a large result in chunks, with bounded memory and work', async () => {
    const endorser = network.peers[0]!.identity.identity
    const envelope = await heavy(1_000_000, Array(3_000).fill(endorser))
    const calls: number[] = []
    const provider = {
      keyOf: () => ({ provider: 'none', raw: new Uint8Array(65) }),
      verifyAll: (items: readonly { data: Uint8Array }[]) => {
        calls.push(items.reduce((sum, { data }) => sum + data.length, 0))
        return items.map(() => true)
      },
    } as never
    const checks = new SignatureChecks(provider, undefined)
    const slots = finish(checks.add(checkStructure(new EnvelopeView(envelope))))
    const verdicts = await checks.verify(provider)
    const MB = 1024 * 1024
    // The bound covers one chunk, the messages concatenated in advance, and the payload that the creator signed.
    expect(Math.max(...calls)).toBeLessThan(140 * MB)
    expect(calls.reduce((sum, bytes) => sum + bytes, 0)).toBeLessThan(1_040 * MB)
    expect(slots.endorsements).toHaveLength(1_000)
    expect(verdicts.isValid(slots.endorsements[0]!)).toBe(true)
    expect(verdicts.isValid(slots.endorsements[999]!)).toBe(true)
  })

  it('refuses a transaction with a hundred thousand endorsements before verifying them', async () => {
    const before = network.status().signatureWork.verifications
    const envelope = await heavy(100_000, Array(100_000).fill(Uint8Array.of(9)))
    await expect(orderingOf(network).broadcast(envelope)).rejects.toMatchObject({
      code: 'ORDER_TOO_LARGE',
      data: { largestPart: 'certificates' },
    })
    expect(network.status().signatureWork.verifications - before).toBeLessThan(20)
  })

  it('leaves a ledger that verifies', async () => {
    await expectHealthy(network)
    await expectVerified(network)
  })
})
