import { OrderError } from '@heddle/api/ordering-service'

const RULES = {
  // The rules of `orderingFromLeader`.
  'in-order': 'commit batches in the order in which they were proposed, under consecutive indexes',
  once: 'commit each batch once',
  unaltered: 'commit exactly the bytes that were proposed',
  'new-term': 'lead each term once, and number terms from 1',
  // The rules of `orderingFromQuorum`.
  'one-vote': 'sign one vote for each step of a round, and one proposal for each round',
  'leader-proposes': 'propose only in a round that this consenter leads, and justify a value that another one proposed first',
  'quorum-decides': 'decide one value or one chain, for which a quorum has voted in one step of one round',
  genuine: 'use only votes and values that the host has delivered at this height',
  'rounds-increase': 'never return to an earlier round',
  'well-formed': 'use declared steps, consenters of the channel, whole rounds, proofs within their limits and plain data',
  synchronous: 'act only within a method or timer that the host has called, and return no promise',
} as const

/**
 * Returns the error for a protocol that has broken a rule.
 *
 * @param where the protocol's line, from `callerOf`
 */
export function violation(rule: keyof typeof RULES, what: string, where?: string): OrderError {
  return new OrderError('ORDER_PROTOCOL_VIOLATION', `${what} (rule ${rule}: ${RULES[rule]})${where ? `, ${where}` : ''}`, {
    rule,
  })
}

/** Returns the line of a stack trace that names the caller of a running function. */
export function callerOf(callee: (...args: never[]) => unknown): string | undefined {
  const trace = new Error()
  Error.captureStackTrace(trace, callee)
  return trace.stack?.split('\n')[1]?.trim()
}
