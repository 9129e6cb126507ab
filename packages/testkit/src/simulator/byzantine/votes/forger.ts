import { findConsenter } from '@heddle/consensus-kit'
import { quorumWire, type VoteMessage } from '@heddle/consensus-kit/quorum'
import type { Attack } from '../behavior.ts'
import { read } from './wire.ts'

/** A vote before it is signed. */
export type Forgery = Pick<VoteMessage, 'height' | 'step' | 'round' | 'value'> & Partial<VoteMessage>

/** Returns the consenter id of a node under the latest config, if it has one. */
export function idOf({ world }: Attack, name: string): number | undefined {
  const identity = world.node(name)?.identity
  return identity && findConsenter(world.checker.config.ordering, identity)?.id
}

/** Encodes a vote with the signature that it has. */
function encode({ process }: Attack, forgery: Forgery): Uint8Array | undefined {
  const vote = { lockRound: undefined, proof: [], ids: [], signature: new Uint8Array(0), ...forgery }
  return process && quorumWire.encode(process.host.genesisHash, process.host.config.sequence, { ...vote, type: 'vote' })
}

/** Signs a vote with the faulty node's own key, and sends it. Nothing happens while the node is down or is no consenter. */
export function forge(attack: Attack, forgery: Forgery, receivers: readonly string[]): void {
  const statement = quorumWire.statementOf(forgery.height, { lockRound: undefined, ...forgery })
  attack.process?.host.signVote(statement).then(
    (signature) => {
      const bytes = encode(attack, { ...forgery, signature })
      if (bytes !== undefined) for (const to of receivers) attack.send(to, bytes)
    },
    () => {},
  )
}

/** Serves the envelopes of forged proposals, which the faulty node's own plugin does not have. */
export class Supplier {
  private readonly attack: Attack
  private readonly envelopes = new Map<string, Uint8Array>()

  constructor(attack: Attack) {
    this.attack = attack
  }

  /** Returns the ids by which a proposal names these envelopes. */
  name(batch: readonly Uint8Array[]): string[] {
    for (const bytes of batch) this.envelopes.set(quorumWire.idOf(bytes), bytes)
    return batch.map(quorumWire.idOf)
  }

  /** Answers a request for pieces of them. It serves as `Tampering.receive`. */
  readonly receive = (from: string, bytes: Uint8Array): boolean => {
    const { world, process, send } = this.attack
    const message = read(world, bytes)
    if (message?.type !== 'piece-request' || process === undefined) return true
    const pieces = message.requests.flatMap(({ id, offset, length }) => {
      const piece = this.envelopes.get(id)?.subarray(offset, offset + length)
      return piece === undefined ? [] : [{ id, offset, bytes: piece }]
    })
    if (pieces.length > 0) send(from, quorumWire.encode(process.host.genesisHash, 0, { type: 'pieces', pieces }))
    return pieces.length === 0
  }
}
