import type { Value, Vote } from './ports.ts'
import { isValue } from './vote-format.ts'
import type { VoteStore } from './vote-store.ts'

const keyOf = ({ signer, step, round, value, lockRound }: Vote): string => `${signer} ${step} ${round} ${value} ${lockRound}`

/**
 * Knows which votes and values the host has given a protocol at one height. It answers at once, without verifying a signature, so that a
 * vote with a false proof is refused before it is logged. A logged one would halt the node at every start, even with a corrected plugin.
 */
export class Provenance {
  private readonly store: VoteStore
  /** The store evicts votes of far rounds, which the protocol may still hold. */
  private readonly signatures = new WeakMap<Uint8Array, string>()
  private readonly values = new Set<Value>()

  constructor(store: VoteStore) {
    this.store = store
  }

  addVote(vote: Vote): void {
    this.signatures.set(vote.signature, keyOf(vote))
    // A faulty consenter can invent any number of values in far rounds.
    if (!this.store.isFar(vote.round)) this.addValue(vote.value)
  }

  addValue(value: Value | undefined): void {
    if (value !== undefined) this.values.add(value)
  }

  /** Adds the votes and values in a saved state, which were checked when it was saved. */
  addState(state: unknown): void {
    for (const part of partsOf(state)) {
      if (typeof part === 'string') this.addValue(part)
      else this.addVote(part)
    }
  }

  /** Returns the first vote or value in plain data that is not from the host. */
  foreignIn(data: unknown): Vote | Value | undefined {
    return partsOf(data).find((part) => !(typeof part === 'string' ? this.hasValue(part) : this.hasVote(part)))
  }

  private hasValue(value: Value): boolean {
    return this.values.has(value) || this.store.counted().some((vote) => vote.value === value)
  }

  private hasVote(vote: Vote): boolean {
    const key = keyOf(vote)
    if (this.signatures.get(vote.signature) === key) return true
    return this.store.counted().some((each) => keyOf(each) === key && Buffer.compare(each.signature, vote.signature) === 0)
  }
}

function* partsOf(data: unknown): Generator<Vote | Value> {
  if (isValue(data)) yield data
  if (typeof data !== 'object' || data === null || data instanceof Uint8Array) return
  if ('signer' in data && 'signature' in data && data.signature instanceof Uint8Array) yield data as Vote
  for (const inner of Object.values(data)) yield* partsOf(inner)
}
