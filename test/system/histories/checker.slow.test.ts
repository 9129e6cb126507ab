import { describe, expect, it } from 'vitest'
import { type Attempt, checkChain } from './check-chain.ts'
import { runHistory } from './history.ts'
import { RULES } from './test-network.ts'

describe('random histories of a network, checked against a simple model', () => {
  it('passes with mixed state databases and runtimes, and peers that crash and restart from older state', async () => {
    const { complaints, codes, attempts } = await runHistory({ seed: 6, size: 40, rounds: 2 })
    expect(complaints).toEqual([])
    expect(attempts).toBeGreaterThanOrEqual(80)
    expect(codes.VALID).toBeGreaterThan(0)
  })
})

describe('the history checker', () => {
  const attempt = (txId: string, steps: Attempt['steps'], seen: readonly unknown[], more: Partial<Attempt> = {}): Attempt => {
    const status = undefined
    const known = { txId, client: 'Org1', channel: 'main', chaincode: 'desk', steps, seen, endorsers: ['Org1MSP'] }
    return { ...known, from: 1, to: 1, ordered: true, status, ...more }
  }
  const one = attempt('one', [['add', 'k', 1]], [1])
  const chain = (...blocks: [string, number][][]) =>
    [[['', 0]] as [string, number][], ...blocks].map((transactions, number) => ({
      number,
      transactions: transactions.map(([txId, code]) => ({ txId, code })),
    }))
  const complaints = (attempts: readonly Attempt[], ...blocks: [string, number][][]): string =>
    checkChain(chain(...blocks), attempts, RULES, () => []).complaints.join('\n')

  it('reports nothing for a correct history', () => {
    const two = attempt('two', [['get', 'k']], ['1'], { from: 2, to: 2 })
    expect(complaints([one, two], [['one', 0]], [['two', 0]])).toBe('')
  })

  it('detects a missing acknowledged transaction', () => {
    expect(complaints([one])).toContain('acknowledged as ordered but is missing')
  })

  it('detects a lost update and a transaction that is applied twice', () => {
    const two = attempt('two', [['add', 'k', 1]], [1])
    expect(complaints([one, two], [['one', 0]], [['two', 0]])).toContain('read the wrong state: step 0 saw 1, not 2')
    expect(complaints([one], [['one', 0]], [['one', 0]])).toContain('is code 0 in block 2, but should be 9')
  })

  it('accepts a chaincode definition that was sent twice, and detects an invalidated one', () => {
    expect(complaints([], [['definition', 0]], [['definition', 9]])).toBe('')
    expect(complaints([], [['definition', 9]])).toContain('definition in block 1, which no client sent, is code 9')
  })

  it('detects a stale read of a key that was rewritten with the same value', () => {
    const before = attempt('before', [['put', 'k', 'v']], [null])
    const again = attempt('again', [['put', 'k', 'v']], [null], { from: 2, to: 2 })
    const read = attempt('read', [['get', 'k']], ['v'], { from: 2, to: 2 })
    expect(complaints([before, again, read], [['before', 0]], [['again', 0]], [['read', 0]])).toContain('"k" had changed since')
  })

  it('detects spurious conflicts, insufficient endorsements and reads of states that never existed', () => {
    expect(complaints([one], [['one', 11]])).toContain('its reads are unchanged')
    expect(complaints([{ ...one, chaincode: 'vault' }], [['one', 0]])).toContain('is code 0 in block 1, but should be 10')
    expect(complaints([attempt('read', [['get', 'k']], ['v'])], [['read', 11]])).toContain('matches no state at heights 1 to 1')
  })
})
