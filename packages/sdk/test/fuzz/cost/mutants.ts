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
    file: `${core}/private-data/block-writes.ts`,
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

/** These faults show only in a sequence. `steps` names the transaction that stores the state, and the one that then uses too much. */
export const STATE_MUTANTS = [
  {
    name: 'a definition is decoded again for each collection',
    steps: ['define', 'hide'],
    file: `${core}/lifecycle/definitions.ts`,
    find: 'reads.set(chaincode, { version, read })',
    replace: '',
  },
  {
    name: 'a stored key-level policy is decoded into objects',
    steps: ['protect', 'put'],
    file: `${core}/channel/policy/signature-policy.ts`,
    find: 'new CompiledSignaturePolicy(new Uint8Array(bytes), membership)',
    replace:
      "new CompiledSignaturePolicy(new Uint8Array(bytes), membership, { kind: 'signature', envelope: decodeSignaturePolicy(bytes) })",
  },
  {
    name: 'the keys behind a range summary cost nothing',
    steps: ['put', 'list'],
    file: 'packages/api/src/model/range-cost.ts',
    find: 'return overlapping.reduce((sum, { keys }) => sum + keys * (LONGEST_KEY - KEY), price)',
    replace: 'return 0',
  },
  {
    name: 'each range query passes over the deleted keys again',
    steps: ['put', 'list'],
    file: `${core}/validate/mvcc.ts`,
    find: 'queries.length > 1 && isPublicNamespace(namespace)',
    replace: 'false',
  },
]
