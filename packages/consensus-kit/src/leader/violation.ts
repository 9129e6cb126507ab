import { OrderError } from '@heddle/api/ordering-service'

const RULES = {
  'in-order': 'commit batches in the order in which they were proposed, under consecutive indexes',
  once: 'commit each batch once',
  unaltered: 'commit exactly the bytes that were proposed',
  'new-term': 'lead each term once, and number terms from 1',
} as const

/** Returns the error for a protocol that has broken a rule. */
export function violation(rule: keyof typeof RULES, what: string): OrderError {
  return new OrderError('ORDER_PROTOCOL_VIOLATION', `${what} (rule ${rule}: ${RULES[rule]})`, { rule })
}
