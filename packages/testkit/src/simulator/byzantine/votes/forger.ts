import { findConsenter } from '@heddle/consensus-kit'
import { quorumWire, type VoteMessage } from '@heddle/consensus-kit/quorum'
import type { Attack } from '../behavior.ts'

/** A vote before it is signed. */
export type Forgery = Pick<VoteMessage, 'height' | 'step' | 'round' | 'value'> & Partial<VoteMessage>

/** Returns the consenter id of a node under the latest config, if it has one. */
export function idOf({ world }: Attack, name: string): number | undefined {
  const identity = world.node(name)?.identity
  return identity && findConsenter(world.checker.config.ordering, identity)?.id
}

/** Encodes a vote with the signature that it has. */
function encode({ process }: Attack, forgery: Forgery): Uint8Array | undefined {
  const vote = { lockRound: undefined, proof: [], batch: undefined, signature: new Uint8Array(0), ...forgery }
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
