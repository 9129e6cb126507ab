// A protocol on `orderingFromQuorum` leaves its messages to the host, so the simulator can read and forge them without knowing the protocol.

import { type QuorumMessage, quorumWire, type Value, type Vote, type VoteMessage } from '@heddle/consensus-kit/quorum'
import type { EnvelopeRecord } from '../../envelope.ts'
import type { World } from '../../hooks.ts'
import { statusOf } from '../../node-status.ts'

/** A message is inspected once for each receiver and each attack. */
const decoded = new WeakMap<Uint8Array, QuorumMessage | undefined>()
const knownSteps = new WeakMap<World, readonly string[]>()

/** Decodes a message, or returns undefined if it has another format. */
export function read({ genesis }: World, bytes: Uint8Array): QuorumMessage | undefined {
  if (!decoded.has(bytes)) decoded.set(bytes, quorumWire.decode(genesis.hash(), bytes))
  return decoded.get(bytes)
}

export function readVote(world: World, bytes: Uint8Array): VoteMessage | undefined {
  const message = read(world, bytes)
  return message?.type === 'vote' ? message : undefined
}

/** Returns the steps that the protocol has declared, or undefined if the plugin does not use `orderingFromQuorum` or no node has started yet. */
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

const ids = new WeakMap<EnvelopeRecord, string>()

/** Returns the client's envelope that has an id. */
export function recordOf({ clients }: World, id: string): EnvelopeRecord | undefined {
  return clients.records.findLast((record) => {
    if (!ids.has(record)) ids.set(record, quorumWire.idOf(record.bytes))
    return ids.get(record) === id
  })
}

/** Describes a message in one line, unless it is readable as it is. */
export function explain(world: World, message: QuorumMessage): string | object {
  const listed = (ids: readonly string[]): string => `[${ids.map((id) => recordOf(world, id)?.name ?? id.slice(0, 4)).join(' ')}]`
  if (message.type === 'seal') return `seal height=${message.height} ${nameOf(message.value)}`
  if (message.type === 'have') return `have ${listed(message.ids)}`
  if (message.type === 'batch') return `batch height=${message.height} ${nameOf(message.value)} ${listed(message.ids)}`
  if (message.type === 'pieces') return `pieces ${listed(message.pieces.map(({ id }) => id))}`
  if (message.type === 'piece-request') return `piece-request ${listed(message.requests.map(({ id }) => id))}`
  if (message.type !== 'vote') return message
  const { step, height, round, value, lockRound, proof } = message
  const groups = Map.groupBy(proof, (vote: Vote) => `${vote.step} round=${vote.round} ${nameOf(vote.value)}`)
  const quoted = [...groups].map(([what, votes]) => `${votes.length} × ${what}`).join(', ')
  const extras = `${lockRound === undefined ? '' : ` lockRound=${lockRound}`}${quoted === '' ? '' : ` proof=[${quoted}]`}`
  return `${step} height=${height} round=${round} ${nameOf(value)}${extras}${step === 'proposal' ? ` batch=${listed(message.ids)}` : ''}`
}
