import { sha256Hex } from '@heddle/api/internal/model/sha256'
import { EnvelopeView } from '@heddle/api/ledger'
import { ChannelHeader, Envelope, Payload } from '@heddle/api/model'
import { seededRandom, silentLogger } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { linkOn, type Named } from '../../../test/scripted-consenter.fixture.ts'
import { UNSIGNED } from '../format/messages.ts'
import { toValue } from '../format/values.ts'
import { Replica, type ReplicaDeps } from './replica.ts'

const envelopeOf = (txId: string) =>
  new EnvelopeView(Envelope.encode({ payload: Payload.encode({ header: { channelHeader: ChannelHeader.encode({ txId }) } }) }))
const digestOf = (txIds: readonly string[]): string => sha256Hex(Buffer.from(txIds.join()))

it('a link may repeat the transactions of another branch, but not those of its ancestors', async () => {
  const outcomes: string[] = []
  // The chain is empty, so that only the replica can notice a repeat. The id of an envelope is its transaction ID.
  const host = {
    tip: { number: 0, lastConfig: 0, consenterMetadata: UNSIGNED },
    config: { consenters: [1, 2, 3, 4].map((id) => ({ id })) },
    verify: async () => [],
    verifyVote: async () => true,
    draft: (_: unknown, { ids }: { ids: string[] }) => ({ header: { dataHash: Buffer.from(digestOf(ids), 'hex') } }),
  }
  const join: ReplicaDeps['setup']['join'] = (protocolHost) => ({
    leaderOf: () => 1,
    start: () => protocolHost.enterRound(3),
    receive: ({ round }) => void outcomes.push(`${round} valid`),
  })
  const replica = new Replica({
    host,
    setup: {
      steps: [],
      isChained: true,
      consentersPerFault: 3,
      join,
      environment: { logger: silentLogger, random: seededRandom('') },
    },
    self: 4,
    timeoutTicks: 4,
    tickMs: 100,
    records: [],
    log: { append: async () => {} },
    fetch: async ({ ids }: { ids: string[] }) => ids.map(envelopeOf),
    events: {
      changed() {},
      failed: (error: Error) => outcomes.push(error.message),
      rejected: ({ round }: { round: number }, { code }: { code: string }) => outcomes.push(`${round} ${code}`),
    },
  } as unknown as ReplicaDeps)
  async function propose(parent: Named | undefined, round: number, ...ids: string[]): Promise<Named> {
    const named = linkOn(parent, round, { block: toValue({ digest: digestOf(ids), proposer: 1, isConfig: false }) })
    const { value, ...link } = named
    const vote = { step: 'proposal', round, value, lockRound: undefined, signature: UNSIGNED, proof: [] }
    await replica.receive(1, { type: 'vote', height: 1, ...vote, ids, links: [link] })
    await new Promise(setImmediate)
    return named
  }

  const first = await propose(undefined, 0, 'a')
  const second = await propose(first, 1, 'b')
  await propose(second, 2, 'c', 'a')
  await propose(first, 3, 'b', 'c')
  expect(outcomes).toEqual(['0 valid', '1 valid', '2 ORDER_DUPLICATE_TRANSACTION', '3 valid'])
})
