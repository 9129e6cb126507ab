import { randomBytes } from 'node:crypto'
import { CARRIER, EXPORTER_BANK, IMPORTER_BANK } from '../letter.ts'
import { type Action, type ActionRequest, CURRENCY, ID_PATTERN, MAX_AMOUNT, MAX_TEXT_LENGTH } from './protocol.ts'

/** A call of the chaincode. */
export interface Call {
  /** They go into the block, where every member of the channel can read them. */
  readonly arguments: readonly string[]
  /** It goes only to the endorsers. */
  readonly transient?: Readonly<Record<string, string>>
  readonly endorsingOrganizations: readonly string[]
}

interface Definition<A extends Action> {
  /** The JSON Schema of each field. */
  readonly fields: Readonly<Record<string, object>>
  call(request: ActionRequest<A>): Call
}

export const BANKS: readonly string[] = [IMPORTER_BANK, EXPORTER_BANK]

/** Every member sees the hashes of private values. A random salt keeps it from finding a value by hashing guesses. */
export const randomSalt = (): string => randomBytes(16).toString('hex')

const text = { type: 'string', maxLength: MAX_TEXT_LENGTH, pattern: '^[^\\p{Cc}\\p{Cs}]+$' }
const amount = { type: 'integer', minimum: 1, maximum: MAX_AMOUNT }
const documents = { type: 'array', items: text, maxItems: 20, uniqueItems: true }

const byBanks = (...args: string[]): Call => ({ arguments: args, endorsingOrganizations: BANKS })

/** Turns each form into a call of the chaincode function of the same name. The chaincode decides whether the caller may make it. */
export const ACTIONS: { readonly [A in Action]: Definition<A> } = {
  apply: {
    fields: { applicant: text, beneficiary: text, goods: text, amount, documents },
    call: ({ id, applicant, beneficiary, documents, amount, goods }) => ({
      ...byBanks(JSON.stringify({ id, applicant, beneficiary, documents })),
      transient: { terms: JSON.stringify({ amount, currency: CURRENCY, goods }), salt: randomSalt() },
    }),
  },
  issue: { fields: {}, call: ({ id }) => byBanks(id) },
  amend: {
    fields: { amount },
    call: ({ id, amount }) => ({ ...byBanks(id), transient: { amount: String(amount), salt: randomSalt() } }),
  },
  ship: {
    fields: { vessel: text },
    // The bill of lading has its own endorsement policy.
    call: ({ id, vessel }) => ({ arguments: [id, vessel], endorsingOrganizations: [CARRIER, EXPORTER_BANK] }),
  },
  present: { fields: { documents }, call: ({ id, documents }) => byBanks(id, ...documents) },
  accept: { fields: {}, call: ({ id }) => byBanks(id) },
  refuse: { fields: { discrepancy: text }, call: ({ id, discrepancy }) => byBanks(id, discrepancy) },
  pay: { fields: {}, call: ({ id }) => byBanks(id) },
}

/** Returns the JSON Schema of an action's request. */
export function schemaOf(action: Action): object {
  const { fields } = ACTIONS[action]
  return {
    type: 'object',
    properties: { ...fields, id: { type: 'string', pattern: `^${ID_PATTERN}$` }, alone: { type: 'boolean' } },
    required: ['id', ...Object.keys(fields)],
  }
}

export function callOf<A extends Action>(action: A, request: ActionRequest<A>): Call {
  return ACTIONS[action].call(request)
}
