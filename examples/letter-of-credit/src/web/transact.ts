import { type CommitStatus, type Proposal } from '@heddle/client'
import { HeddleError } from '@heddle/sdk'
import type { Letters } from '../client.ts'
import { type PhaseResult, ROLES } from './protocol.ts'

export interface Ledger {
  /** Resolves when the peers of all roles have committed a block, so that every role can act on its contents. */
  waitForBlock(block: number): Promise<void>
  /** Returns the URL of a transaction in the explorer. */
  linkTo(transactionId: string): string
}

/** Takes a proposal through endorsement, ordering and commit, and yields the result of each. `contract.submit` does all three in one call. */
export async function* transact(contract: Letters, proposal: Proposal, ledger: Ledger): AsyncGenerator<PhaseResult> {
  let phase: PhaseResult['phase'] = 'endorse'
  let started = performance.now()
  const ended = (summary: string): PhaseResult => {
    const milliseconds = performance.now() - started
    started += milliseconds
    return { phase, milliseconds, summary }
  }
  try {
    const transaction = await proposal.endorse()
    yield ended(`Signed by ${transaction.getEndorsers().map(labelOf).join(' and ')}`)

    phase = 'order'
    const commit = await transaction.submit()
    yield ended('Accepted by the ordering service')

    phase = 'commit'
    const status = await commit.getStatus()
    await ledger.waitForBlock(status.blockNumber)
    yield {
      ...ended(`${status.successful ? 'Valid' : 'Invalid'} in block ${status.blockNumber}`),
      link: ledger.linkTo(status.transactionId),
      ...(status.successful ? {} : { failure: { code: status.status, explanation: explainStatus(status) } }),
    }
  } catch (error) {
    if (!(error instanceof HeddleError)) throw error
    yield { ...ended('Not completed'), failure: { code: error.code, explanation: explainError(contract, error) } }
  }
}

function labelOf(mspId: string): string {
  return Object.values(ROLES).find((role) => role.mspId === mspId)?.label ?? mspId
}

function explainStatus({ status }: CommitStatus): string {
  const cause =
    status === 'ENDORSEMENT_POLICY_FAILURE'
      ? 'An endorsement is missing. A letter needs both banks, and a bill of lading needs the carrier and the exporter’s bank.'
      : status === 'MVCC_READ_CONFLICT'
        ? 'Another transaction changed the same data after this one was endorsed. Check the letter and try again.'
        : 'The peers rejected the transaction.'
  return `${cause} The block records the attempt, but the letter is unchanged.`
}

/** An error's `duty` says whether the transaction may still take effect. */
function explainError(contract: Letters, error: HeddleError): string {
  const refused = (reason: string) => `The contract refused: ${reason}. Nothing was sent to the ordering service.`
  if (contract.isError(error, 'AlreadyExists')) return refused(`letter ${error.reason.data.key[0]} already exists`)
  if (contract.isError(error) && typeof error.reason.data === 'string') return refused(error.reason.data)
  if (error.duty === 'ask-status') return `The outcome is unknown; check the letter before you try again. ${error.message}`
  return `Nothing was changed. ${error.message}`
}
