// The attacks that need this protocol's message format. A faulty node signs only with its own key.

import { EnvelopeView } from '@heddle/api/ledger'
import { blockDataHash, Envelope } from '@heddle/api/model'
import type { ChannelHost } from '@heddle/consensus-kit'
import { findConsenter } from '@heddle/consensus-kit'
import { type Attack, type Behavior, type Behaviors, othersOf } from '@heddle/testkit/simulator'
import { INBOX_MESSAGES, MAX_HEIGHTS_AHEAD } from '../../consensus-kit/src/quorum/limits.ts'
import { consenterMetadata } from '../../consensus-kit/src/quorum/replica/block-metadata.ts'
import { prepareStatement, roundChangeStatement } from '../src/codec.ts'
import type { Batch, Certificate, Prepared, Proposal, Report, Signed, Value } from '../src/types.ts'
import { codec, read, type WireMessage } from './wire.ts'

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

  send(message: WireMessage, receivers: readonly string[] = othersOf(this.attack)): void {
    const bytes = codec.encodeMessage({ genesisHash: this.host.genesisHash, sequence: this.host.config.sequence }, message)
    for (const to of receivers) this.attack.send(to, bytes)
    this.attack.count()
  }

  valueOf(batch: Batch): Value {
    return { digest: Buffer.from(blockDataHash(batch)).toString('hex'), proposer: this.self, isConfig: false }
  }

  /** Returns a batch that no consenter would accept if it validated it. */
  invalidBatch(): Batch {
    const { rng, world } = this.attack
    const { records } = world.clients
    const { bytes } = records.length > 0 ? rng.pick(records) : world.clients.create(0)
    return [Envelope.encode({ payload: new EnvelopeView(bytes).payload, signature: rng.bytes(32) })]
  }

  async proposal(fields: Pick<Proposal, 'height' | 'round' | 'batch' | 'reports'>): Promise<Proposal> {
    const value = this.valueOf(fields.batch)
    const signature = await this.host.signVote(prepareStatement(fields.height, { round: fields.round, value }))
    return { ...fields, type: 'proposal', value, certificate: undefined, signature }
  }

  /** Sends a prepare vote, a commit vote and, if the parent is the tip, a seal. */
  async support(height: number, round: number, value: Value, receivers?: readonly string[]): Promise<void> {
    const { host } = this
    this.send(
      { type: 'prepare', height, round, value, signature: await host.signVote(prepareStatement(height, { round, value })) },
      receivers,
    )
    this.send({ type: 'commit', height, round, value }, receivers)
    if (height !== host.tip.number + 1) return
    const data = { dataHash: Buffer.from(value.digest, 'hex'), isConfig: value.isConfig }
    const { nonce, signature } = await host.signBlock(host.draft(host.tip, data, consenterMetadata(value.proposer)))
    this.send({ type: 'seal', height, value, nonce, signature }, receivers)
  }

  /** Returns a quorum of entries with this node's signature: all in its own name, or in the names of others. */
  quorumOf(signature: Uint8Array, isRepeated: boolean): Signed[] {
    const { consenters, quorum } = this.host.config
    return consenters.slice(0, quorum).map(({ id }) => ({ signer: isRepeated ? this.self : id, signature }))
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

/** A leader that sends something else to about half of the nodes when its plugin proposes. */
function replacingProposals(replace: (forger: Forger, proposal: Proposal, to: string) => Promise<void> | void): Behavior {
  return {
    leads: true,
    start(attack) {
      const others = attack.rng.shuffle(othersOf(attack))
      const deceived = others.slice(0, attack.rng.int(1, Math.ceil(others.length / 2)))
      return {
        send(to, bytes, pass) {
          const message = read(attack.world, bytes)?.message
          if (message?.type === 'proposal' && deceived.includes(to)) forge(attack, (forger) => replace(forger, message, to))
          else pass(bytes)
        },
      }
    },
  }
}

/**
 * A leader that provokes a round change and then reports a false lock. If its successor believed the certificate, it
 * would propose the batch, and no consenter would validate it.
 */
function reportingLocks(
  attack: Attack,
  lockOf: (forger: Forger, height: number, round: number) => Promise<Prepared | undefined>,
) {
  return (to: string, bytes: Uint8Array, pass: (bytes: Uint8Array) => void): void => {
    const message = read(attack.world, bytes)?.message
    if (message?.type === 'proposal')
      forge(attack, (forger) => forger.send({ type: 'complaint', height: message.height, round: message.round + 1 }, [to]))
    else if (message?.type !== 'round-change') pass(bytes)
    else
      forge(attack, async (forger) => {
        const prepared = await lockOf(forger, message.height, message.round - 1)
        if (prepared === undefined) return
        const signature = await forger.host.signVote(roundChangeStatement(message.height, message.round, prepared.certificate))
        forger.send({ ...message, prepared, signature }, [to])
      })
  }
}

function selfCertified(isRepeated: boolean): Behavior {
  return {
    leads: true,
    start: (attack) => ({
      send: reportingLocks(attack, async (forger, height, round) => {
        const batch = forger.invalidBatch()
        const lock = { round, value: forger.valueOf(batch) }
        const prepares = forger.quorumOf(await forger.host.signVote(prepareStatement(height, lock)), isRepeated)
        return { batch, certificate: { ...lock, prepares } }
      }),
    }),
  }
}

export const forgeries: Behaviors = {
  'equivocating leader': replacingProposals(async (forger, proposal, to) => {
    const batch = forger.attack.world.clients.rivalOf(proposal.value.isConfig ? [] : proposal.batch)
    if (batch === undefined) return
    const rival = await forger.proposal({ ...proposal, batch })
    forger.send(rival, [to])
    await forger.support(rival.height, rival.round, rival.value, [to])
  }),

  // The data hash covers the concatenated envelopes, so it does not change.
  'batch split at other offsets': replacingProposals((forger, proposal, to) => {
    const bytes = Buffer.concat(proposal.batch)
    const beforeSignature = bytes.length - new EnvelopeView(proposal.batch.at(-1)!).signature.length - 2
    const isJoined = proposal.batch.length > 1 && forger.attack.rng.chance(0.5)
    forger.send(
      { ...proposal, batch: isJoined ? [bytes] : [bytes.subarray(0, beforeSignature), bytes.subarray(beforeSignature)] },
      [to],
    )
  }),

  // Each receiver gets this node's votes for whichever value it has prepared.
  'votes for every value': {
    start: (attack) => ({
      send(_to, bytes, pass) {
        const type = read(attack.world, bytes)?.message.type
        if (type !== 'prepare' && type !== 'commit' && type !== 'seal') pass(bytes)
      },
      overhear(from, bytes) {
        const message = read(attack.world, bytes)?.message
        if (message?.type === 'prepare' || message?.type === 'proposal')
          forge(attack, (forger) => forger.support(message.height, message.round, message.value, [from]))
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

  'forged certificate': selfCertified(false),
  'certificate with a repeated signer': selfCertified(true),

  'certificate of an earlier height': {
    leads: true,
    start(attack) {
      const { world } = attack
      const seen = new Map<number, Certificate>()
      const report = reportingLocks(attack, async (_forger, height) => {
        const [certificate, agreed] = [seen.get(height - 1), world.checker.agreed[height - 1]]
        return certificate && agreed && { certificate, batch: agreed.block.data }
      })
      return {
        overhear(from, bytes) {
          const message = read(world, bytes)?.message
          const signer = world.checker.config.ordering.consenters.find(({ host }) => host === from)?.id
          if ((message?.type !== 'prepare' && message?.type !== 'proposal') || signer === undefined) return
          const { height, round, value, signature } = message
          const known = seen.get(height)
          const others = known?.round === round ? known.prepares.filter((each) => each.signer !== signer) : []
          seen.set(height, { round, value, prepares: [...others, { signer, signature }] })
        },
        // The node leads correctly until it has heard the votes for a block.
        send: (to, bytes, pass) => (seen.has(world.checker.height - 1) ? report(to, bytes, pass) : pass(bytes)),
      }
    },
  },

  // Whenever an honest node locks a value, this node proposes another one for the later rounds, with invented reports.
  'proposal with false reports': {
    start(attack) {
      let latest = 0
      return {
        overhear(_from, bytes) {
          const message = read(attack.world, bytes)?.message
          if (message?.type !== 'commit' || message.height <= latest) return
          const { height } = message
          latest = height
          forge(attack, async (forger) => {
            const batch = attack.world.clients.rivalOf() ?? forger.invalidBatch()
            const style = attack.rng.pick(['forged', 'repeated', 'single'])
            for (let round = message.round + 1; round <= message.round + forger.host.config.consenters.length; round++) {
              const signed = forger.quorumOf(
                await forger.host.signVote(roundChangeStatement(height, round, undefined)),
                style !== 'forged',
              )
              const reports = signed.slice(style === 'single' ? -1 : 0).map((each): Report => ({ ...each, lock: undefined }))
              forger.send(await forger.proposal({ height, round, batch, reports }))
            }
          })
        },
      }
    },
  },

  // It collects real round changes, and proposes a new value although they report a lock.
  'proposal that ignores a lock': {
    start(attack) {
      const { world } = attack
      // Without the commit votes of others, the lock holders cannot decide, and the rounds go on until this node leads.
      attack.split(4 * attack.timeoutMs)
      return {
        send(to, bytes, pass) {
          const message = read(world, bytes)?.message
          if (message?.type !== 'proposal' || message.certificate === undefined) pass(bytes)
          else
            forge(attack, async (forger) => {
              const rival = await forger.proposal({
                ...message,
                batch: attack.world.clients.rivalOf(message.batch) ?? forger.invalidBatch(),
              })
              forger.send(message.height % 2 === 0 ? rival : { ...rival, certificate: message.certificate }, [to])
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
          const decoded = read(world, bytes)
          if (decoded !== undefined && decoded.message.type !== 'heartbeat') {
            const own = { genesisHash: world.genesis.hash(), sequence: decoded.sequence }
            const change = rng.pick([
              { genesisHash: rng.bytes(32) },
              { sequence: own.sequence + 1 },
              { sequence: Math.max(0, own.sequence - 1) },
            ])
            attack.count()
            pass(codec.encodeMessage({ ...own, ...change }, decoded.message))
          } else pass(bytes)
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
            forger.send(i % 3 === 0 ? { type: 'complaint', ...position } : { type: 'commit', ...position, value }, victim)
          }
        }),
      )
      return {}
    },
  },

  'heartbeats with a false height': {
    start: (attack) => ({
      send(to, bytes, pass) {
        const message = read(attack.world, bytes)?.message
        if (message?.type !== 'heartbeat') pass(bytes)
        else
          forge(attack, (forger) =>
            forger.send({ ...message, height: message.height + attack.rng.pick([1, 2, 1_000_000]) }, [to]),
          )
      },
    }),
  },
}
