// The behaviors of a faulty node whose protocol leaves its messages to the host. It signs only with its own key. These attack what the
// fuzzer leaves out: real batches, the wire format and the signatures of quoted votes.

import { blockDataHash } from '@heddle/api/model'
import { quorumWire, type Value, type Vote, type VoteMessage } from '@heddle/consensus-kit/quorum'
import { type Attack, type Behaviors, othersOf, type Tampering } from '../behavior.ts'
import { forge, idOf, Supplier } from './forger.ts'
import { VoteChecker } from './vote-checker.ts'
import { readVote, recordOf, stepsOf } from './wire.ts'

function ownValue(attack: Attack, batch: readonly Uint8Array[]): Value {
  const digest = Buffer.from(blockDataHash(batch)).toString('hex')
  return quorumWire.toValue({ digest, proposer: idOf(attack, attack.node.name) ?? 0, isConfig: false })
}

/** Returns a proposal of another block in the same place. */
function withBlock(proposal: VoteMessage, block: Value): VoteMessage {
  const [old] = proposal.links ?? []
  if (old === undefined) return { ...proposal, value: block }
  const link = { ...old, block, number: old.number + Number(old.block === undefined) }
  return { ...proposal, value: quorumWire.valueOfLink(link), links: [link] }
}

/** Proposes another batch to half of the nodes, and in each step votes for what its receiver was offered. */
function equivocating(attack: Attack): Tampering {
  const { world, rng } = attack
  const rivals = new Map<string, { readonly deceived: readonly string[]; readonly proposal: VoteMessage } | undefined>()
  attack.every(attack.timeoutMs / 2, () => {
    // Two envelopes make two batches.
    if (!world.healed) for (let i = 0; i < 2; i++) world.clients.send(attack.node)
  })
  const supplier = new Supplier(attack)
  return {
    receive: supplier.receive,
    send(to, bytes, pass) {
      const vote = readVote(world, bytes)
      const key = `${vote?.height} ${vote?.round}`
      if (vote?.step === 'proposal' && !rivals.has(key)) {
        const others = rng.shuffle(othersOf(attack))
        const batch = world.clients.rivalOf(vote.ids.flatMap((id) => recordOf(world, id)?.bytes ?? []))
        const proposal = batch && { ...withBlock(vote, ownValue(attack, batch)), ids: supplier.name(batch) }
        rivals.set(key, proposal && { deceived: others.slice(0, Math.floor(others.length / 2)), proposal })
      }
      const rival = rivals.get(key)
      if (rival === undefined || vote!.step === 'decision') return pass(bytes)
      if (vote!.step !== 'proposal') return
      const { height, round, value } = rival.deceived.includes(to) ? rival.proposal : vote!
      attack.count()
      if (value === vote!.value) pass(bytes)
      else forge(attack, rival.proposal, [to])
      for (const step of VoteChecker.of(world).regularSteps) forge(attack, { height, step, round, value }, [to])
    },
  }
}

/** Sends votes of any step, for any value and round, that quote any votes. */
function inventing(attack: Attack): Tampering {
  const { world, rng } = attack
  let latest = { height: 0, round: 0, votes: [] as Vote[] }
  const invent = (): void => {
    const { height, votes } = latest
    const round = Math.max(0, latest.round + rng.pick([0, 0, 0, 1, 1, -1, 2, 1_000, 2 ** 32 - 1 - latest.round]))
    const value = rng.pick([undefined, ownValue(attack, [rng.bytes(8)]), ...votes.slice(-3).map((vote) => vote.value)])
    const lockRound = rng.pick([undefined, round, rng.int(0, Math.min(round, 3))])
    const proof = votes.filter((vote) => vote.round <= round && rng.chance(0.5)).slice(-world.nodes.length)
    if (proof.length > 0 && rng.chance(0.1)) proof[0] = { ...proof[0]!, value }
    const receivers = othersOf(attack).filter(() => rng.chance(0.7))
    attack.count()
    forge(attack, { height, step: rng.pick(stepsOf(world)!), round, value, lockRound, proof }, receivers)
  }
  return {
    overhear(from, bytes) {
      const [vote, signer] = [readVote(world, bytes), idOf(attack, from)]
      if (vote === undefined || signer === undefined || vote.height < latest.height) return
      if (vote.height > latest.height) latest = { height: vote.height, round: 0, votes: [] }
      latest.round = Math.max(latest.round, vote.round)
      const isKnown = latest.votes.some((each) => each.signer === signer && each.step === vote.step && each.round === vote.round)
      if (isKnown) return
      if (stepsOf(world)!.includes(vote.step)) latest.votes.push({ ...vote, signer })
      invent()
    },
  }
}

export const forgeries: Behaviors = {
  'two proposals in a round': { leads: true, start: equivocating },
  'invented votes': { start: inventing },
}
