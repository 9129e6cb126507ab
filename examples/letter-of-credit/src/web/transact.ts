// The backend runs this for a role, and the page for a person who signs in the browser.
import { type CommitStatus, HeddleError, type Proposal } from '@heddle/client'
import type { Letters } from '../client.ts'
import { money, type PhaseResult, ROLES } from './protocol.ts'

const RETRY_MS = 1_000

export interface Ledger {
  /** Resolves when the peers of all roles have committed a block, so that every role can act on its contents. */
  waitForBlock(block: number): Promise<void>
  /** Returns the URL of a transaction in the explorer. */
  linkTo(transactionId: string): string
}

/**
 * Takes a proposal through endorsement, ordering and commit, and yields the result of each. `contract.submit` does all three in one call.
 *
 * @param id the reference of the letter
 */
export async function* transact(contract: Letters, id: string, proposal: Proposal, ledger: Ledger): AsyncGenerator<PhaseResult> {
  let phase: PhaseResult['phase'] = 'endorse'
  let started = performance.now()
  const ended = (summary: string): PhaseResult => {
    const milliseconds = performance.now() - started
    started += milliseconds
    return { phase, milliseconds, summary }
  }
  /** Repeats a step whose outcome is unknown. That is safe, because one transaction commits at most once however often it is sent. */
  async function* untilKnown<T>(step: () => Promise<T>): AsyncGenerator<PhaseResult, T> {
    for (let isUnknown = false; ; isUnknown = true) {
      try {
        return await step()
      } catch (error) {
        if (!(error instanceof HeddleError && (error.duty === 'ask-status' || (isUnknown && error.duty === 'retry')))) throw error
        const explanation =
          'The outcome is unknown, because the connection was lost. Do not repeat the action; this page keeps asking.'
        yield { phase, summary: 'No answer yet', failure: { code: error.code, explanation, isUnknown: true } }
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS))
    }
  }
  try {
    const transaction = await proposal.endorse()
    yield ended(`Signed by ${transaction.getEndorsers().map(labelOf).join(' and ')}`)

    phase = 'order'
    const commit = yield* untilKnown(() => transaction.submit())
    yield ended('Accepted by the ordering service')

    phase = 'commit'
    const status = yield* untilKnown(() => commit.getStatus())
    await ledger.waitForBlock(status.blockNumber)
    yield {
      ...ended(`${status.successful ? 'Valid' : 'Invalid'} in block ${status.blockNumber}`),
      link: ledger.linkTo(status.transactionId),
      ...(status.successful ? {} : { failure: { code: status.status, explanation: explainStatus(status) } }),
    }
  } catch (error) {
    if (!(error instanceof HeddleError)) throw error
    const explanation =
      phase === 'endorse' ? explainRefusal(contract, id, error) : `Check the letter before you try again. ${error.message}`
    yield { ...ended('Not completed'), failure: { code: error.code, explanation } }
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

function explainRefusal(contract: Letters, id: string, error: HeddleError): string {
  const refused = (reason: string) => `The contract refused: ${reason}. Nothing was sent to the ordering service.`
  if (contract.isError(error, 'AlreadyExists')) return refused(`letter ${id} already exists`)
  if (contract.isError(error, 'NotFound')) return refused(`there is no letter ${id}`)
  if (contract.isError(error, 'NotCovered')) {
    const { free, needed } = error.reason.data
    return refused(
      `the importer’s bank has ${money(free)} available, and letter ${id} needs ${money(needed - free)} more than that`,
    )
  }
  if (contract.isError(error) && typeof error.reason.data === 'string') return refused(error.reason.data)
  if (error.duty === 'retry') return 'The network could not be reached, so nothing was changed. Try again.'
  return `Nothing was changed, because ${error.message}.`
}
