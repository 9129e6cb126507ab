import { createHash } from 'node:crypto'
import type { Commit, CommitStatus, Proposal, Transaction } from '@heddle/client'
import type { Gateway } from '@heddle/sdk'
import { LETTERS, type Letters } from './client.ts'
import type { LettersFile } from './letters-file.ts'
import { CARRIER, EXPORTER_BANK, IMPORTER_BANK } from './organizations.ts'
import type { Reporter, Step } from './reporter.ts'
import { withRetry } from './retry.ts'

/** The three parties, each with its own gateway. */
export interface Parties {
  readonly importerBank: Gateway
  readonly exporterBank: Gateway
  readonly carrier: Gateway
  /**
   * Resolves when the peers of all parties have committed a block. Each party acts on its own peer's state, and peers
   * commit at slightly different times.
   */
  waitForBlock(block: number): Promise<void>
  /** Injects a fault halfway through the scenario, while a transaction is in flight. */
  injectFault(): Promise<void>
  /** Called between two steps. */
  afterStep?(): Promise<void>
}

/** The expected outcome of a step: success, or the code of the rejection. */
type Expectation = 'VALID' | 'ENDORSE_REFUSED' | 'ENDORSEMENT_POLICY_FAILURE' | 'MVCC_READ_CONFLICT'

/** The result of the scenario. */
export interface Outcome {
  /** The number of transactions that were not endorsed or were committed as invalid. */
  readonly refused: number
  /** The steps that had an unexpected outcome. */
  readonly unexpected: readonly Step[]
}

const by = (...endorsingOrganizations: string[]) => ({ endorsingOrganizations })
const BANKS = by(IMPORTER_BANK, EXPORTER_BANK)

/** Runs every letter in the file from application to payment, including the steps that must be rejected. */
export async function runScenario(parties: Parties, file: LettersFile, reporter: Reporter): Promise<Outcome> {
  const importer = parties.importerBank.contract(LETTERS)
  const exporter = parties.exporterBank.contract(LETTERS)
  const carrier = parties.carrier.contract(LETTERS)
  const steps: Step[] = []
  const unexpected: Step[] = []

  /** Endorses, submits, waits for the commit, and reports the outcome. */
  const act = async (description: string, proposal: Proposal, expected: Expectation = 'VALID'): Promise<void> =>
    record(await attempt(description, expected, () => proposal.endorse()))
  const record = async (step: Step): Promise<void> => {
    if (step.block !== undefined) await parties.waitForBlock(step.block)
    steps.push(step)
    reporter.step(step)
    if (!step.asExpected) unexpected.push(step)
    await parties.afterStep?.()
  }

  let funds = file.accounts[IMPORTER_BANK] ?? 0
  reporter.heading('Accounts')
  reporter.note('balances and terms are private to the banks')
  for (const [bank, balance] of Object.entries(file.accounts)) {
    const transient = { balance }
    await act(
      `${short(bank)} opens an account of ${money(balance)}`,
      importer.newProposal.open({ bank }, { ...BANKS, transient }),
    )
  }

  const { apply, issue, amend, accept, refuse, pay } = importer.newProposal
  for (const [index, letter] of file.letters.entries()) {
    const { id, applicant, beneficiary, amount, amendTo, currency, goods, vessel, discrepancy = 'discrepant documents' } = letter
    const documents = [...letter.documents]
    const present = () => exporter.newProposal.present({ id, documents: [...letter.present] }, BANKS)
    const ship = (endorsers: typeof BANKS) => carrier.newProposal.ship({ id, vessel }, endorsers)
    reporter.heading(`${id} · ${applicant} → ${beneficiary}`)
    reporter.note(`${goods}, ${currency} ${money(amount)}; documents: ${documents.join(', ')}`)
    const transient = { terms: { amount, currency, goods } }
    await act('importer applies for the letter', apply({ id, applicant, beneficiary, documents }, { ...BANKS, transient }))
    if (amount > funds) {
      await act('importer’s bank would promise more than it has', issue({ id }, BANKS), 'ENDORSE_REFUSED')
      continue
    }
    if (index === 0) {
      await act('importer’s bank tries to issue it alone', issue({ id }, by(IMPORTER_BANK)), 'ENDORSEMENT_POLICY_FAILURE')
      await act('carrier tries to issue it', carrier.newProposal.issue({ id }, BANKS), 'ENDORSE_REFUSED')
    }
    await act('importer’s bank issues it, both banks endorse', issue({ id }, BANKS))
    const due = amendTo !== undefined && amendTo <= funds ? amendTo : amount
    if (amendTo !== undefined) {
      const amendment = amend({ id }, { ...BANKS, transient: { amount: amendTo } })
      await act(`both banks amend it to ${money(amendTo)}`, amendment, due === amendTo ? 'VALID' : 'ENDORSE_REFUSED')
    }
    if (index === 0) {
      await act('carrier tries to read the terms', carrier.newProposal.terms({ id }, by(CARRIER)), 'ENDORSE_REFUSED')
      await compareViews(exporter, carrier, id, reporter)
      await act('exporter’s bank presents before shipment', present(), 'ENDORSE_REFUSED')
      await act('carrier ships with the banks’ endorsements only', ship(BANKS), 'ENDORSEMENT_POLICY_FAILURE')
    }
    await act(`carrier takes the goods aboard ${vessel}`, ship(by(CARRIER, EXPORTER_BANK)))
    const presents = act('exporter’s bank presents the documents', present())
    await (index === Math.floor(file.letters.length / 2) ? Promise.all([presents, parties.injectFault()]) : presents)
    if (letter.decision === 'refuse') {
      await act('importer’s bank refuses the documents', refuse({ id }, { ...BANKS, transient: { discrepancy } }))
      await act('importer’s bank is asked to pay all the same', pay({ id }, BANKS), 'ENDORSE_REFUSED')
      continue
    }
    await act('importer’s bank accepts the documents', accept({ id }, BANKS))
    funds -= due
    for (const step of await payTwice(importer, id)) await record(step)
    await act('importer’s bank is asked to pay again', pay({ id }, BANKS), 'ENDORSE_REFUSED')
  }

  reporter.heading('Balances')
  const facts: [string, string][] = []
  for (const bank of Object.keys(file.accounts))
    facts.push([short(bank), money(await withRetry(() => importer.evaluate.balance({ bank })))])
  reporter.facts(facts)
  return { refused: steps.filter(({ outcome }) => outcome !== 'valid').length, unexpected }
}

/** Shows the terms as a bank's peer has them, and their hash, which is all that the carrier's peer has. */
async function compareViews(bank: Letters, carrier: Letters, id: string, reporter: Reporter): Promise<void> {
  const terms = await withRetry(() => bank.evaluate.disclose({ id }, by(EXPORTER_BANK)))
  const hash = await withRetry(() => carrier.evaluate.termsHash({ id }, by(CARRIER)))
  if (hash !== createHash('sha256').update(terms).digest('hex'))
    throw new Error(`the carrier has another hash for ${id}: ${hash}`)
  reporter.note(`the banks see     ${terms}`)
  reporter.note(`the carrier sees  ${hash}, the SHA-256 of that`)
}

/** Endorses two payments of one letter before either is ordered. Only one of them commits as valid. */
async function payTwice(contract: Letters, id: string): Promise<Step[]> {
  const started = performance.now()
  const endorse = () => contract.newProposal.pay({ id }, { ...BANKS, avoidConflicts: false }).endorse()
  // Retry both together: a peer that was down for one endorsement may be back for the other.
  const transactions = await withRetry(() => Promise.all([endorse(), endorse()]))
  const statuses = await Promise.all(transactions.map(submitAndWait))
  const milliseconds = performance.now() - started
  const inOrder = statuses
    .map((status, index) => ({ status, transaction: transactions[index]! }))
    .sort((a, b) => a.status.code - b.status.code)
  return inOrder.map(({ status, transaction }, index) =>
    stepOf(
      index === 0 ? 'importer’s bank pays' : 'a second payment, at the same moment',
      index === 0 ? 'VALID' : 'MVCC_READ_CONFLICT',
      transaction,
      status,
      milliseconds,
    ),
  )
}

async function attempt(description: string, expected: Expectation, endorse: () => Promise<Transaction>): Promise<Step> {
  const started = performance.now()
  let transaction: Transaction
  try {
    transaction = await withRetry(endorse)
  } catch (error) {
    const { code, message } = error as Error & { code?: string }
    if (code === undefined) throw error
    return {
      description,
      outcome: 'not endorsed',
      endorsers: [],
      code,
      milliseconds: performance.now() - started,
      // The story provokes its refusals, so it leaves out the sentences that say how to avoid them.
      reason: message.split('. ')[0]!,
      asExpected: code === expected,
    }
  }
  return stepOf(description, expected, transaction, await submitAndWait(transaction), performance.now() - started)
}

/** Submits a transaction, resending the same bytes as often as needed, and returns its commit status. */
async function submitAndWait(transaction: Transaction): Promise<CommitStatus> {
  const commit: Commit = await withRetry(() => transaction.submit())
  return withRetry(() => commit.getStatus())
}

function stepOf(
  description: string,
  expected: Expectation,
  transaction: Transaction,
  status: CommitStatus,
  milliseconds: number,
): Step {
  const conflict = status.conflict
  return {
    description,
    outcome: status.successful ? 'valid' : 'invalid',
    endorsers: transaction.getEndorsers().map(short),
    block: status.blockNumber,
    code: status.status,
    milliseconds,
    ...(conflict === undefined
      ? {}
      : { reason: `${readable(conflict.key)} was changed by transaction ${conflict.transactionId?.slice(0, 8) ?? 'unknown'}` }),
    asExpected: status.status === expected,
  }
}

/** Formats a composite key without its separators. */
const readable = (key: string): string =>
  key
    .split('\u0000')
    .filter((part) => part.length > 0)
    .join(' ')
const short = (mspId: string): string => mspId.replace(/MSP$/, '')
/** Formats cents with two decimals. A floating-point division would lose cents on large amounts. */
const money = (cents: number): string =>
  `${Math.trunc(cents / 100).toLocaleString('en-US')}.${String(cents % 100).padStart(2, '0')}`
