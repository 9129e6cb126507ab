// The attacks that need the host's message format or QBFT's steps. A faulty node signs only with its own key.

import { EnvelopeView } from '@heddle/api/ledger'
import { blockDataHash, Envelope } from '@heddle/api/model'
import type { ChannelHost } from '@heddle/consensus-kit'
import { findConsenter } from '@heddle/consensus-kit'
import { type QuorumMessage, quorumWire, UNSIGNED, type Value, type Vote, type VoteMessage } from '@heddle/consensus-kit/quorum'
import { type Attack, type Behavior, type Behaviors, othersOf } from '@heddle/testkit/simulator'
import { consenterMetadata } from '../../consensus-kit/src/quorum/format/block-metadata.ts'
import { INBOX_MESSAGES, MAX_HEIGHTS_AHEAD } from '../../consensus-kit/src/quorum/limits.ts'
import { Supplier } from '../../testkit/src/simulator/byzantine/votes/forger.ts'
import { recordOf } from '../../testkit/src/simulator/byzantine/votes/wire.ts'
import { read } from './wire.ts'

type Batch = readonly Uint8Array[]
type Draft = Pick<VoteMessage, 'height' | 'step' | 'round' | 'value'> & Partial<VoteMessage>

/** Creates and sends messages as a running faulty consenter. */
class Forger {
  readonly attack: Attack
  readonly host: ChannelHost
  readonly self: number

  constructor(attack: Attack, host: ChannelHost, self: number) {
    this.attack = attack
    this.host = host
    this.self = self
  }

  send(message: QuorumMessage, receivers: readonly string[] = othersOf(this.attack)): void {
    const bytes = quorumWire.encode(this.host.genesisHash, this.host.config.sequence, message)
    for (const to of receivers) this.attack.send(to, bytes)
    this.attack.count()
  }

  async signed(draft: Draft): Promise<VoteMessage> {
    const vote = { type: 'vote' as const, lockRound: undefined, proof: [], ids: [], ...draft }
    return { ...vote, signature: await this.host.signVote(quorumWire.statementOf(vote.height, vote)) }
  }

  valueOf(batch: Batch): Value {
    return quorumWire.toValue({ digest: Buffer.from(blockDataHash(batch)).toString('hex'), proposer: this.self, isConfig: false })
  }

  /** Returns a valid batch other than that of a proposal or, failing that, one that no consenter would accept. */
  rivalBatch(ids: readonly string[] = []): Batch {
    const { rng, world } = this.attack
    const rival = world.clients.rivalOf(ids.flatMap((id) => recordOf(world, id)?.bytes ?? []))
    return (
      rival ?? [Envelope.encode({ payload: new EnvelopeView(world.clients.create(0).bytes).payload, signature: rng.bytes(32) })]
    )
  }

  /** Sends a prepare vote, a commit vote and, if the parent is the tip, a seal. */
  async support(height: number, round: number, value: Value, receivers?: readonly string[]): Promise<void> {
    const { host } = this
    for (const step of ['prepare', 'commit']) this.send(await this.signed({ height, step, round, value }), receivers)
    if (height !== host.tip.number + 1) return
    const { digest, isConfig, proposer } = quorumWire.fromValue(value)
    const data = { dataHash: Buffer.from(digest, 'hex'), isConfig }
    const { nonce, signature } = await host.signBlock(host.draft(host.tip, data, consenterMetadata(proposer)))
    this.send({ type: 'seal', height, value, nonce, signature }, receivers)
  }

  /** Returns a quorum of votes with this node's signature: all in its own name, or in the names of others. */
  async quorumOf(draft: Draft, isRepeated: boolean): Promise<Vote[]> {
    const { consenters, quorum } = this.host.config
    const vote = await this.signed(draft)
    return consenters.slice(0, quorum).map(({ id }) => ({ ...vote, signer: isRepeated ? this.self : id }))
  }
}

/** Runs a forgery if the node is a running consenter. It may cease to be one at any time, and signing then fails. */
function forge(attack: Attack, forgery: (forger: Forger) => Promise<void> | void): void {
  const host = attack.process?.host
  const self = host && findConsenter(host.config, host.identity)?.id
  if (host === undefined || self === undefined) return
  Promise.resolve(forgery(new Forger(attack, host, self))).catch((error: { code?: string }) => {
    if (error.code !== 'ORDER_UNAVAILABLE') throw error
  })
}

/** Returns a vote of one of these steps, if the bytes are one. */
function voteIn({ world }: Attack, bytes: Uint8Array, ...steps: string[]): VoteMessage | undefined {
  const message = read(world, bytes)
  return message?.type === 'vote' && steps.includes(message.step) ? message : undefined
}

/** A leader that sends something else to about half of the nodes when its plugin proposes. */
function replacingProposals(
  replace: (forger: Forger, proposal: VoteMessage, to: string, supplier: Supplier) => Promise<void> | void,
): Behavior {
  return {
    leads: true,
    start(attack) {
      const others = attack.rng.shuffle(othersOf(attack))
      const deceived = others.slice(0, attack.rng.int(1, Math.ceil(others.length / 2)))
      const supplier = new Supplier(attack)
      return {
        receive: supplier.receive,
        send(to, bytes, pass) {
          const proposal = voteIn(attack, bytes, 'proposal')
          if (proposal !== undefined && deceived.includes(to)) forge(attack, (forger) => replace(forger, proposal, to, supplier))
          else pass(bytes)
        },
      }
    },
  }
}

/** Whenever an honest node locks a value, this node proposes another one for the later rounds, with invented round changes. */
function overrulingLocks(isRepeated: boolean): Behavior {
  return {
    start(attack) {
      const supplier = new Supplier(attack)
      let latest = 0
      // Without the commit votes of others, the lock holders cannot decide.
      attack.split(4 * attack.timeoutMs)
      return {
        receive: supplier.receive,
        overhear(_from, bytes) {
          const vote = voteIn(attack, bytes, 'commit')
          if (vote === undefined || vote.height <= latest) return
          const { height } = vote
          latest = height
          forge(attack, async (forger) => {
            const batch = forger.rivalBatch()
            for (let round = vote.round + 1; round <= vote.round + forger.host.config.consenters.length; round++) {
              const proof = await forger.quorumOf({ height, step: 'round-change', round, value: undefined }, isRepeated)
              const [value, ids] = [forger.valueOf(batch), supplier.name(batch)]
              forger.send(await forger.signed({ height, step: 'proposal', round, value, ids, proof }))
            }
          })
        },
      }
    },
  }
}

/** A node that alters or adds to the messages by which consenters share envelopes. */
function exchanging(react: (forger: Forger, message: QuorumMessage, from: string) => void): Behavior {
  return {
    start: (attack) => ({
      overhear(from, bytes) {
        const message = read(attack.world, bytes)
        if (message !== undefined) forge(attack, (forger) => react(forger, message, from))
      },
    }),
  }
}

export const forgeries: Behaviors = {
  'equivocating leader': replacingProposals(async (forger, proposal, to, supplier) => {
    const batch = forger.rivalBatch(proposal.ids)
    const value = forger.valueOf(batch)
    forger.send(await forger.signed({ ...proposal, value, ids: supplier.name(batch) }), [to])
    await forger.support(proposal.height, proposal.round, value, [to])
  }),

  // The data hash covers the concatenated envelopes, so it does not change.
  'batch split at other offsets': replacingProposals((forger, proposal, to, supplier) => {
    const batch = proposal.ids.flatMap((id) => recordOf(forger.attack.world, id)?.bytes ?? [])
    if (batch.length === 0) return
    const bytes = Buffer.concat(batch)
    const beforeSignature = bytes.length - new EnvelopeView(batch.at(-1)!).signature.length - 2
    const isJoined = batch.length > 1 && forger.attack.rng.chance(0.5)
    const ids = supplier.name(isJoined ? [bytes] : [bytes.subarray(0, beforeSignature), bytes.subarray(beforeSignature)])
    forger.send({ ...proposal, ids }, [to])
  }),

  // No signature covers the ids.
  'ids of another batch': replacingProposals((forger, proposal, to, supplier) =>
    forger.send({ ...proposal, ids: supplier.name(forger.rivalBatch(proposal.ids)) }, [to]),
  ),
  'ids that nobody has': replacingProposals((forger, proposal, to) =>
    forger.send({ ...proposal, ids: [quorumWire.idOf(forger.attack.rng.bytes(200))] }, [to]),
  ),

  // It claims every envelope before its holder's announcement has arrived, and then sends false bytes or none.
  'false announcements': exchanging((forger, message, from) => {
    const { rng } = forger.attack
    if (message.type === 'have')
      forger.send({ type: 'have', isOwn: true, ids: [...message.ids.slice(0, 100), quorumWire.idOf(rng.bytes(200))] })
    if (message.type !== 'piece-request' || rng.chance(0.5)) return
    const pieces = message.requests.map(({ id, offset, length }) => ({ id, offset, bytes: new Uint8Array(length) }))
    forger.send({ type: 'pieces', pieces: pieces.slice(0, 10) }, [from])
  }),

  'greedy requests': exchanging((forger, message, from) => {
    if (!('ids' in message) || message.ids.length === 0) return
    const requests = message.ids.slice(0, 100).map((id) => ({ id, offset: forger.attack.rng.int(0, 3), length: 2 ** 30 }))
    for (let i = 0; i < 3; i++) forger.send({ type: 'piece-request', requests }, [from])
  }),

  // Each receiver gets this node's votes for whichever value it has prepared.
  'votes for every value': {
    start: (attack) => ({
      send(_to, bytes, pass) {
        if (voteIn(attack, bytes, 'prepare', 'commit') === undefined && read(attack.world, bytes)?.type !== 'seal') pass(bytes)
      },
      overhear(from, bytes) {
        const vote = voteIn(attack, bytes, 'prepare')
        if (vote !== undefined) forge(attack, (forger) => forger.support(vote.height, vote.round, vote.value!, [from]))
      },
    }),
  },

  'votes for an invented value': {
    start(attack) {
      attack.every(attack.timeoutMs, () =>
        forge(attack, (forger) => forger.support(forger.host.tip.number + 1, 0, forger.valueOf([attack.rng.bytes(8)]))),
      )
      return {}
    },
  },

  'proposal with false reports': overrulingLocks(false),
  'proposal with a repeated report': overrulingLocks(true),

  // A receiver counts the quoted votes as if their signers had sent them.
  'certificate of an earlier height': {
    start(attack) {
      const commits = new Map<number, Map<number, Vote>>()
      return {
        overhear(from, bytes) {
          const vote = voteIn(attack, bytes, 'commit')
          const signer = attack.world.checker.config.ordering.consenters.find(({ host }) => host === from)?.id
          if (vote === undefined || signer === undefined) return
          commits.set(vote.height, (commits.get(vote.height) ?? new Map()).set(signer, { ...vote, signer }))
          const proof = [...commits.get(vote.height)!.values()].filter(({ round }) => round === vote.round)
          forge(attack, async (forger) => forger.send(await forger.signed({ ...vote, height: vote.height + 1, proof })))
        },
      }
    },
  },

  // It collects real round changes, and proposes a new value although they report a lock.
  'proposal that ignores a lock': {
    start(attack) {
      const supplier = new Supplier(attack)
      // Without the commit votes of others, the lock holders cannot decide, and the rounds go on until this node leads.
      attack.split(4 * attack.timeoutMs)
      return {
        receive: supplier.receive,
        send(to, bytes, pass) {
          const proposal = voteIn(attack, bytes, 'proposal')
          if (proposal?.lockRound === undefined) pass(bytes)
          else
            forge(attack, async (forger) => {
              const batch = forger.rivalBatch(proposal.ids)
              const lockRound = proposal.height % 2 === 0 ? undefined : proposal.lockRound
              forger.send(
                await forger.signed({ ...proposal, lockRound, value: forger.valueOf(batch), ids: supplier.name(batch) }),
                [to],
              )
            })
        },
      }
    },
  },

  'votes of another channel or config': {
    start(attack) {
      const { world, rng } = attack
      return {
        send(_to, bytes, pass) {
          const message = read(world, bytes)
          const sequence = attack.process?.host.config.sequence
          if (message === undefined || message.type === 'heartbeat' || sequence === undefined) return pass(bytes)
          attack.count()
          const change = rng.pick([0, 1, -1])
          pass(quorumWire.encode(change === 0 ? rng.bytes(32) : world.genesis.hash(), Math.max(0, sequence + change), message))
        },
      }
    },
  },

  'flood from the future': {
    start(attack) {
      const { world, rng } = attack
      const victim = [rng.pick(world.honest).name]
      attack.every(10 * attack.timeoutMs, () =>
        forge(attack, (forger) => {
          const value = forger.valueOf([rng.bytes(8)])
          // Only the nearer heights are buffered, and those messages alone exceed the limit.
          for (let i = 0; i < 4 * INBOX_MESSAGES; i++) {
            const ahead = i % 8 === 0 ? rng.pick([0, 1_000, 2 ** 40]) : rng.int(3, MAX_HEIGHTS_AHEAD - 1)
            const position = { height: forger.host.tip.number + 1 + ahead, round: rng.pick([1, 60, 1_000, 2 ** 40]) + i }
            const step = i % 3 === 0 ? 'complaint' : 'commit'
            forger.send(
              { type: 'vote', ...position, step, value, lockRound: undefined, signature: UNSIGNED, proof: [], ids: [] },
              victim,
            )
          }
        }),
      )
      return {}
    },
  },

  'heartbeats with a false height': {
    start: (attack) => ({
      send(to, bytes, pass) {
        const message = read(attack.world, bytes)
        if (message?.type !== 'heartbeat') pass(bytes)
        else
          forge(attack, (forger) =>
            forger.send({ ...message, height: message.height + attack.rng.pick([1, 2, 1_000_000]) }, [to]),
          )
      },
    }),
  },
}
