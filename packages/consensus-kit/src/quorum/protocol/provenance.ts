import { isValue } from '../format/values.ts'
import type { Value, Vote } from './ports.ts'

const keyOf = ({ signer, step, round, value, lockRound }: Vote): string => `${signer} ${step} ${round} ${value} ${lockRound}`

/**
 * Knows which votes and values the host has given a protocol in one span. It answers at once, without verifying a signature, so that a
 * vote with a false proof is refused before it is logged. A logged one would halt the node at every start, even with a corrected plugin.
 */
export class Provenance {
  /** The signatures of each statement. A faulty consenter can sign one several times. */
  private readonly signatures = new Map<string, Uint8Array[]>()
  private readonly values = new Set<Value>()

  addVote(vote: Vote): void {
    if (!this.hasVote(vote)) this.signatures.set(keyOf(vote), [...(this.signatures.get(keyOf(vote)) ?? []), vote.signature])
    this.addValue(vote.value)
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
    return partsOf(data).find((part) => !(typeof part === 'string' ? this.values.has(part) : this.hasVote(part)))
  }

  private hasVote(vote: Vote): boolean {
    const isSame = (signature: Uint8Array): boolean =>
      signature === vote.signature || Buffer.compare(signature, vote.signature) === 0
    return this.signatures.get(keyOf(vote))?.some(isSame) === true
  }
}

function partsOf(data: unknown, parts: (Vote | Value)[] = []): (Vote | Value)[] {
  if (isValue(data)) parts.push(data)
  if (typeof data !== 'object' || data === null || data instanceof Uint8Array) return parts
  if ('signer' in data && 'signature' in data && data.signature instanceof Uint8Array) parts.push(data as Vote)
  for (const inner of Object.values(data)) partsOf(inner, parts)
  return parts
}
