import { isConflict } from '@heddle/api/internal/model/validation-code'
import type { Block } from '@heddle/api/ledger'
import { TxValidationCode, validationCodeName } from '@heddle/api/ledger'
import { decoded } from '@heddle/api/model'
import { actionOf, codeOf } from './block-view.ts'
import type { InspectedLedger } from './inspected-ledger.ts'
import type { LedgerPast } from './ledger-past.ts'
import { findPolicyFailure } from './policy-failure.ts'
import { findConflict } from './read-conflict.ts'
import type { Failure } from './views.ts'
import type { WorkBudget } from './work-budget.ts'

const MALFORMED = 'The transaction is malformed. The client that built it has a defect.'
const RETRY = 'Nothing was written. Endorse and submit the transaction again.'

/** What the validation codes mean. A code that is not listed means that the transaction is malformed. */
const SUMMARIES: Readonly<Record<string, string>> = {
  MVCC_READ_CONFLICT: `A key that the transaction read changed between its endorsement and its commit. ${RETRY}`,
  PHANTOM_READ_CONFLICT: `A key was added, changed or deleted in a range that the transaction read, between its endorsement and its commit. ${RETRY}`,
  ENDORSEMENT_POLICY_FAILURE:
    'The endorsements do not satisfy a policy that governs the transaction. Let the gateway choose the endorsers, or name the missing organizations.',
  DUPLICATE_TXID:
    'An earlier transaction has the same ID, and only that one counts. This is harmless if a client submitted it twice.',
  BAD_CREATOR_SIGNATURE: "The creator's signature is invalid, or the creator was not a member of the channel at this block.",
  BAD_PROPOSAL_TXID: 'The transaction ID is not the hash of the nonce and the creator.',
  TARGET_CHAIN_NOT_FOUND: 'The transaction names another channel.',
  EXPIRED_CHAINCODE: `The chaincode was upgraded between the endorsement and the commit. ${RETRY}`,
  CHAINCODE_VERSION_CONFLICT: `The same block upgrades the chaincode. ${RETRY}`,
  INVALID_CHAINCODE: 'The transaction invokes or writes to a chaincode that is not defined on the channel.',
  ILLEGAL_WRITESET: 'The transaction writes to a namespace twice, or to one that it may not write.',
  INVALID_CONFIG_TRANSACTION: 'The config update does not apply to the config of the channel at this block.',
  INVALID_OTHER_REASON: 'The transaction failed a check that has no validation code of its own.',
}

const NO_WINNER = 'No recent transaction changed what it read: the change is too far back, or private data expired.'
const TOO_COSTLY = 'The search for the cause was stopped, because it is too far back or the transactions are too large.'
const NO_POLICY =
  'They satisfy the policies that were committed before this block. Probably an earlier transaction in the block changed the policy of a key.'

/** Explains why a transaction is invalid. Returns undefined for a valid one. */
export async function explainFailure(
  ledger: InspectedLedger,
  past: LedgerPast,
  block: Block,
  txNumber: number,
  budget: WorkBudget,
): Promise<Failure | undefined> {
  const code = codeOf(block, txNumber)
  if (code === TxValidationCode.VALID) return undefined
  const summary = SUMMARIES[validationCodeName(code)] ?? MALFORMED
  const envelope = block.envelope(txNumber)
  if (code === TxValidationCode.DUPLICATE_TXID) {
    const first = await ledger.transaction(decoded(() => envelope.txId) ?? '')
    return { summary, original: first && { blockNumber: first.blockNumber, txNumber: first.txNumber } }
  }
  await budget.spend(block.data[txNumber]!.length)
  const action = decoded(() => actionOf(envelope))
  const rwset = decoded(() => action?.rwset())
  if (action === undefined || rwset === undefined) return { summary }
  if (isConflict(code)) {
    const conflict = await findConflict(past, rwset, { blockNumber: block.number, txNumber }, code, budget)
    if (conflict !== undefined) return { summary, conflict }
    return { summary: `${summary} ${budget.isExhausted ? TOO_COSTLY : NO_WINNER}` }
  }
  if (code !== TxValidationCode.ENDORSEMENT_POLICY_FAILURE) return { summary }
  const policy = await findPolicyFailure(past, ledger.identityProvider, action, block.number, budget)
  if (policy === undefined && budget.isExhausted) return { summary: `${summary} ${TOO_COSTLY}` }
  return { summary: policy === undefined ? `The endorsements were rejected. ${NO_POLICY}` : summary, policy }
}
