import type { Committee } from '../agreement/committee.ts'
import { DECISION, PROPOSAL, type Statement } from '../format/fields.ts'
import { type Link, valueOfLink } from '../format/links.ts'
import type { VoteMessage } from '../format/messages.ts'
import { fromValue, isValue } from '../format/values.ts'
import { QUOTES_PER_CONSENTER } from '../limits.ts'
import type { Value, Vote } from './ports.ts'

/** The rules that every vote obeys, whatever the protocol. The host applies them to what arrives and to what its own protocol casts. */
export class VoteRules {
  private readonly steps: readonly string[]
  private readonly committee: Committee

  constructor(steps: readonly string[], committee: Committee) {
    this.steps = steps
    this.committee = committee
  }

  isDeclared(step: string): boolean {
    return this.steps.includes(step)
  }

  /** Describes what is wrong with the shape of a vote, if anything. */
  flawOf(vote: Statement & { readonly proof: readonly Vote[] }): string | undefined {
    const { step, round, proof } = vote
    const flaw = this.flawOfStatement(vote, step === PROPOSAL || step === DECISION)
    if (flaw !== undefined) return flaw
    if (proof.length > QUOTES_PER_CONSENTER * this.committee.ids.length) return `quotes ${proof.length} votes`
    for (const quoted of proof) {
      const wrong =
        this.flawOfStatement(quoted, false) ??
        (quoted.round > round ? 'is of a later round' : undefined) ??
        (this.committee.has(quoted.signer) && quoted.signature instanceof Uint8Array ? undefined : 'no consenter has signed')
      if (wrong !== undefined) return `quotes a vote that ${wrong}`
    }
    const distinct = new Set(proof.map((quoted) => `${quoted.signer} ${quoted.round} ${quoted.step}`))
    return distinct.size < proof.length ? 'quotes two votes of one consenter in one step' : undefined
  }

  /**
   * Returns whether a proposal brings a new value. Otherwise it quotes f + 1 voters for its value, of whom one is correct, so the value has
   * been proposed before.
   */
  isNew({ value, proof }: Statement & { readonly proof: readonly Vote[] }): boolean {
    return new Set(proof.flatMap((quoted) => (quoted.value === value ? quoted.signer : []))).size <= this.committee.faults
  }

  /** A block names its proposer, who is blamed for the envelopes that it leaves out, so a leader must not use another's name. */
  isInFalseName(leader: number, proposal: Statement & { readonly proof: readonly Vote[] }): boolean {
    return fromValue(proposal.value!).proposer !== leader && this.isNew(proposal)
  }

  /** Returns whether a vote has the link that it must have: its own if it is a chained proposal, and otherwise none. */
  hasRightLink(signer: number, { step, round, value, links }: VoteMessage, isChained: boolean): boolean {
    if (!isChained || step !== PROPOSAL) return links === undefined
    return links?.length === 1 && links[0]!.round === round && links[0]!.proposer === signer && isAncestry(value!, links)
  }

  private flawOfStatement({ step, round, value, lockRound }: Statement, isHostStep: boolean): string | undefined {
    if (!isHostStep && !this.isDeclared(step)) return `has the step '${step}', which is not among ${this.steps.join(', ')}`
    if (!isRound(round)) return `has the round ${round}`
    if (lockRound !== undefined && !(isRound(lockRound) && lockRound <= round))
      return `has the lockRound ${lockRound} in round ${round}`
    return value === undefined || isValue(value) ? undefined : 'has a value that is not from the host'
  }
}

/** Returns whether links are those of a value, of its parent and so on. */
export function isAncestry(value: Value, links: readonly Link[]): boolean {
  return links.every((link, i) => valueOfLink(link) === (i === 0 ? value : links[i - 1]!.parent))
}

/** Rounds stay far below the safe integers, so that a protocol's arithmetic on them is exact. */
export function isRound(round: number): boolean {
  return Number.isInteger(round) && round >= 0 && round < 2 ** 32
}
