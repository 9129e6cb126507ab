import type { Proposal } from '@heddle/client'
import type { Letters } from '../client.ts'
import { CARRIER, EXPORTER_BANK, IMPORTER_BANK } from '../organizations.ts'
import { type Action, type ActionRequest, CURRENCY, ID_PATTERN, MAX_AMOUNT, MAX_TEXT_LENGTH } from './protocol.ts'

interface Definition<A extends Action> {
  /** The JSON Schema of each field. */
  readonly fields: Readonly<Record<string, object>>
  propose(
    call: Letters['newProposal'][A],
    request: ActionRequest<A>,
    options: { endorsingOrganizations: readonly string[] },
  ): Proposal
}

export const BANKS: readonly string[] = [IMPORTER_BANK, EXPORTER_BANK]

const text = { type: 'string', maxLength: MAX_TEXT_LENGTH, pattern: '^(?!\\s*$)[^\\p{Cc}\\p{Cs}]+$' }
const amount = { type: 'integer', minimum: 1, maximum: MAX_AMOUNT }
const documents = { type: 'array', items: text, maxItems: 20, uniqueItems: true }

/**
 * Turns each form into a call of the contract's function of the same name. The contract decides whether the caller may make it. Arguments
 * go into the block, where every member can read them; transient data goes only to the endorsers.
 */
export const ACTIONS: { readonly [A in Action]: Definition<A> } = {
  apply: {
    fields: { applicant: text, beneficiary: text, goods: text, amount, documents },
    propose(apply, { id, applicant, beneficiary, documents, amount, goods }, options) {
      const transient = { terms: { amount, currency: CURRENCY, goods } }
      return apply({ id, applicant, beneficiary, documents }, { ...options, transient })
    },
  },
  issue: { fields: {}, propose: (issue, { id }, options) => issue({ id }, options) },
  withdraw: { fields: {}, propose: (withdraw, { id }, options) => withdraw({ id }, options) },
  amend: {
    fields: { amount },
    propose: (amend, { id, amount }, options) => amend({ id }, { ...options, transient: { amount } }),
  },
  ship: { fields: { vessel: text }, propose: (ship, { id, vessel }, options) => ship({ id, vessel }, options) },
  present: { fields: { documents }, propose: (present, { id, documents }, options) => present({ id, documents }, options) },
  accept: { fields: {}, propose: (accept, { id }, options) => accept({ id }, options) },
  refuse: {
    fields: { discrepancy: text },
    propose: (refuse, { id, discrepancy }, options) => refuse({ id }, { ...options, transient: { discrepancy } }),
  },
  pay: { fields: {}, propose: (pay, { id }, options) => pay({ id }, options) },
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

/** @param mspId the caller's organization */
export function proposalOf<A extends Action>(contract: Letters, mspId: string, action: A, request: ActionRequest<A>): Proposal {
  // The bill of lading has its own endorsement policy.
  const required = action === 'ship' ? [CARRIER, EXPORTER_BANK] : BANKS
  return ACTIONS[action].propose(contract.newProposal[action], request, {
    endorsingOrganizations: request.alone ? [mspId] : required,
  })
}
