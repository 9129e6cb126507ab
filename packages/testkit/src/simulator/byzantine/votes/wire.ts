// A protocol on `orderingFromQuorum` leaves its messages to the host, so the simulator can read and forge them without knowing the protocol.

import { type QuorumMessage, quorumWire, type Value, type Vote, type VoteMessage } from '@heddle/consensus-kit/quorum'
import type { World } from '../../hooks.ts'
import { statusOf } from '../../node-status.ts'

/** A message is inspected once for each receiver and each attack. */
const decoded = new WeakMap<Uint8Array, QuorumMessage | undefined>()
const knownSteps = new WeakMap<World, readonly string[]>()

/** Decodes a message, or returns undefined if it has another format. The host's seals and heartbeats are the same in every format. */
export function read({ genesis }: World, bytes: Uint8Array): QuorumMessage | undefined {
  if (!decoded.has(bytes)) decoded.set(bytes, quorumWire.decode(genesis.hash(), bytes))
  return decoded.get(bytes)
}

export function readVote(world: World, bytes: Uint8Array): VoteMessage | undefined {
  const message = read(world, bytes)
  return message?.type === 'vote' ? message : undefined
}

/** Returns the steps that the protocol has declared, or undefined if it has formats of its own or no node has started yet. */
export function stepsOf(world: World): readonly string[] | undefined {
  if (!knownSteps.has(world)) {
    const steps = world.nodes.map((node) => statusOf(node).steps).find(Array.isArray)
    if (steps !== undefined) knownSteps.set(world, steps)
  }
  return knownSteps.get(world)
}

/** Returns a short name for a value: the start of its digest, and its proposer. */
export function nameOf(value: Value | undefined): string {
  if (value === undefined) return 'nil'
  const { digest, proposer } = quorumWire.fromValue(value)
  return `${digest.slice(0, 4)}/${proposer}`
}

/** Describes a vote or a seal in one line. The host's other messages are readable as they are. */
export function explain({ clients }: World, message: QuorumMessage): string | object {
  if (message.type === 'seal') return `seal height=${message.height} ${nameOf(quorumWire.toValue(message.value))}`
  if (message.type !== 'vote') return message
  const { step, height, round, value, lockRound, proof, batch } = message
  const groups = Map.groupBy(proof, (vote: Vote) => `${vote.step} round=${vote.round} ${nameOf(vote.value)}`)
  const quoted = [...groups].map(([what, votes]) => `${votes.length} × ${what}`).join(', ')
  const extras = `${lockRound === undefined ? '' : ` lockRound=${lockRound}`}${quoted === '' ? '' : ` proof=[${quoted}]`}`
  const names = batch?.map((bytes) => clients.find(bytes)?.name ?? `<${bytes.length} bytes>`).join(' ')
  return `${step} height=${height} round=${round} ${nameOf(value)}${extras}${names === undefined ? '' : ` batch=[${names}]`}`
}
