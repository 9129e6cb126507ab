// What the campaign's peers may answer. The order of the writes comes from the chain of the healed network, and their effects from here.

import assert from 'node:assert/strict'

/** A function of the chaincode, and its arguments. */
export type Write = readonly [name: 'put' | 'add' | 'remove' | 'hide', key: string, value: string]
export type Question =
  | readonly ['get' | 'history' | 'reveal' | 'owned' | 'transaction', string]
  | readonly ['range', string, string]
  | readonly ['block', number]

export interface BlockSummary {
  /** It covers the envelopes, their validation codes and the commit hash. */
  readonly digest: string
  readonly transactions: readonly { readonly id: string; readonly code: number }[]
}

/** An answer, with the height that the peer has claimed at the time. */
export interface Observation {
  readonly peer: string
  readonly question: Question
  readonly answer: string
  readonly height: number
}

export const ABSENT = 'absent'
/** The answer for a transaction of which only the ID is kept. */
export const PRUNED = 'pruned'

export class Model {
  readonly chain: BlockSummary[] = []
  /** The last block that each peer has been told to prune. */
  readonly pruned = new Map<string, number>()
  /** By transaction ID. A write is here before it is submitted, so it may never commit. */
  readonly proposed = new Map<string, Write>()

  /** Throws unless the answer is right at the claimed height or a later one. */
  check({ peer, question, answer, height }: Observation): void {
    const right = new Set<string>()
    for (let at = height; at <= this.chain.length; at++)
      for (const each of this.answers(question, at, this.pruned.get(peer) ?? -1)) right.add(each)
    const expected = [...right].map((each) => `'${each}'`).join(' or ')
    assert.ok(right.has(answer), `wrong answer: ${peer} at height ${height} says '${answer}' to ${question}, not ${expected}`)
  }

  private answers([name, subject, end = '']: Question, height: number, lastPruned: number): string[] {
    const chain = this.chain.slice(0, height)
    if (name === 'block') return [chain[subject]?.digest ?? ABSENT]
    if (name === 'transaction') {
      const block = chain.findIndex(({ transactions }) => transactions.some(({ id }) => id === subject))
      if (block < 0) return [ABSENT]
      const { code } = chain[block]!.transactions.find(({ id }) => id === subject)!
      return [`${block}:${code}`, ...(block <= lastPruned ? [PRUNED] : [])]
    }
    const [values, secrets] = [new Map<string, string>(), new Map<string, string>()]
    const history: { readonly block: number; readonly value: string }[] = []
    for (const [block, { transactions }] of chain.entries())
      for (const { id, code } of transactions) {
        const [write, key, value] = (code === 0 && this.proposed.get(id)) || []
        if (key === undefined) continue
        if (write === 'hide') secrets.set(key, value!)
        else if (write === 'remove') values.delete(key)
        else values.set(key, write === 'add' ? `${Number(values.get(key) ?? 0) + 1}` : value!)
        if (write !== 'hide' && key === subject) history.unshift({ block, value: values.get(key) ?? '' })
      }
    const entries = [...values].sort(([a], [b]) => (a < b ? -1 : 1))
    switch (name) {
      case 'get':
        return [values.get(subject) ?? '']
      case 'reveal':
        return [secrets.get(subject) ?? '']
      case 'range':
        return [entries.flatMap(([key, value]) => (subject <= key && key < end ? `${key}=${value}` : [])).join()]
      case 'owned':
        return [entries.flatMap(([key, value]) => (JSON.parse(value).owner === subject ? key : [])).join()]
      case 'history':
        // A peer may keep some of the blocks that it has been told to prune.
        return Array.from({ length: lastPruned + 2 }, (_, first) =>
          history.flatMap(({ block, value }) => (block >= first ? value : [])).join(),
        )
    }
  }
}
