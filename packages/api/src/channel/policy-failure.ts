/** What an endorsement policy governs: a chaincode, one of its collections, or a key of either. */
export interface PolicySubject {
  readonly chaincode: string
  readonly collection?: string | undefined
  readonly key?: string | undefined
}

const MAX_KEY_CHARS = 200

/** Names a subject in an error. A private key shows neither its name nor its hash, which would confirm a guess of the name. */
export function describeSubject({ chaincode, collection, key }: PolicySubject): string {
  if (collection !== undefined) return `${key === undefined ? '' : 'a private key in '}collection ${collection} of ${chaincode}`
  if (key === undefined) return chaincode
  return `key ${JSON.stringify(key.length > MAX_KEY_CHARS ? `${key.slice(0, MAX_KEY_CHARS)}…` : key)} of ${chaincode}`
}

/** A node of a policy: a principal such as `Org1MSP.peer`, or a gate that needs `required` of its `rules`. */
export interface RuleView {
  readonly label: string
  readonly satisfied: boolean
  /** Set if this is not a principal, but a policy that is missing or malformed. `label` then has the reason. */
  readonly isUnusable?: true
  readonly required?: number
  readonly rules?: readonly RuleView[]
}

const MAX_TEXT_CHARS = 2048

/** Returns a clause about an unsatisfied endorsement policy, such as `it lacks endorsements from A.peer and 1 of (B.peer, C.peer)`. */
export function describeLack(rule: RuleView): string {
  return clipped(rule.isUnusable ? rule.label : `it lacks endorsements from ${shortfall(rule)}`)
}

/** Describes what an unsatisfied rule lacks. */
export function shortfall({ label, required, rules }: RuleView): string {
  if (required === undefined) return label
  if (rules === undefined) return `${required} of too many parts to list`
  const open = rules.filter(({ satisfied }) => !satisfied).map(shortfall)
  const count = required - (rules.length - open.length)
  return count === open.length ? open.join(' and ') : `${count} of (${open.join(', ')})`
}

export function clipped(text: string): string {
  return text.length > MAX_TEXT_CHARS ? `${text.slice(0, MAX_TEXT_CHARS)}…` : text
}
