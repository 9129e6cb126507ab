const core = 'packages/core/src'

/** Each mutant disables one of the defenses against expensive requests. The search must find the fault without knowing of it. */
export const MUTANTS = [
  {
    name: 'orderers accept a transaction of any cost',
    file: 'packages/api/src/model/transaction-cost.ts',
    find: 'if (cost.total <= MAX_TRANSACTION_COST) return undefined',
    replace: 'return undefined',
  },
  {
    name: 'the committer copies the endorsements for each collection',
    file: `${core}/flow/private-data/block-writes.ts`,
    find: 'endorsements: action.endorsements',
    replace: 'endorsements: [...action.endorsements]',
  },
  {
    name: 'CAs cost nothing, however many there are and whatever their keys',
    file: 'packages/identity-x509/src/msp/check-cost.ts',
    find: 'for (const item of items) total += amountOf(item)',
    replace: 'for (const item of items) total -= amountOf(item) + 100',
  },
]
