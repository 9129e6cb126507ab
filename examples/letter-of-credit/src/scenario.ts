import { createHash } from 'node:crypto'
import type { CallArguments, Commit, CommitStatus, Contract, Gateway, Transaction } from '@heddle/core'
import { CARRIER, EXPORTER_BANK, IMPORTER_BANK } from './letter.ts'
import type { LettersFile } from './letters-file.ts'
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

/** Data for the endorsers that does not go into the transaction. */
type Transient = Readonly<Record<string, string>>

const BANKS = [IMPORTER_BANK, EXPORTER_BANK]
const SHIPPING = [CARRIER, EXPORTER_BANK]

/** Runs every letter in the file from application to payment, including the steps that must be rejected. */
export async function runScenario(parties: Parties, file: LettersFile, chaincode: string, reporter: Reporter): Promise<Outcome> {
  const importer = parties.importerBank.contract(chaincode)
  const exporter = parties.exporterBank.contract(chaincode)
  const carrier = parties.carrier.contract(chaincode)
  const steps: Step[] = []
  const unexpected: Step[] = []

  /** Endorses at the given organizations, submits, waits for the commit, and reports the outcome. */
  const act = async (
    description: string,
    expected: Expectation,
    contract: Contract,
    endorsers: readonly string[],
    call: readonly string[],
    transient?: Transient,
  ): Promise<void> => {
    await record(await attempt(description, expected, () => propose(contract, endorsers, call, transient).endorse()))
  }
  const record = async (step: Step): Promise<void> => {
    if (step.block !== undefined) await parties.waitForBlock(step.block)
    steps.push(step)
    reporter.step(step)
    if (!step.asExpected) unexpected.push(step)
    await parties.afterStep?.()
  }

  let funds = file.accounts[IMPORTER_BANK] ?? 0
  reporter.heading('Accounts')
  reporter.note('balances and terms are private to the banks; this script uses fixed salts, an application must use random ones')
  for (const [bank, balance] of Object.entries(file.accounts)) {
    const secret = { balance: String(balance), salt: fixedSalt(bank) }
    await act(`${short(bank)} opens an account of ${money(balance)}`, 'VALID', importer, BANKS, ['open', bank], secret)
  }

  for (const [index, letter] of file.letters.entries()) {
    const { id, applicant, beneficiary, documents, amount, currency, goods } = letter
    reporter.heading(`${id} · ${applicant} → ${beneficiary}`)
    reporter.note(`${goods}, ${currency} ${money(amount)}; documents: ${documents.join(', ')}`)
    const application = JSON.stringify({ id, applicant, beneficiary, documents })
    const secret = { terms: JSON.stringify({ amount, currency, goods }), salt: fixedSalt(id) }
    await act('importer applies for the letter', 'VALID', importer, BANKS, ['apply', application], secret)
    if (index === 0) {
      await act('importer’s bank tries to issue it alone', 'ENDORSEMENT_POLICY_FAILURE', importer, [IMPORTER_BANK], ['issue', id])
      await act('carrier tries to issue it', 'ENDORSE_REFUSED', carrier, BANKS, ['issue', id])
    }
    await act('importer’s bank issues it, both banks endorse', 'VALID', importer, BANKS, ['issue', id])
    if (letter.amendTo !== undefined) {
      const amendment = { amount: String(letter.amendTo), salt: fixedSalt(`${id} amended`) }
      await act(`both banks amend it to ${money(letter.amendTo)}`, 'VALID', importer, BANKS, ['amend', id], amendment)
    }
    if (index === 0) {
      await act('carrier tries to read the terms', 'ENDORSE_REFUSED', carrier, [CARRIER], ['terms', id])
      await compareViews(exporter, carrier, id, reporter)
      await act('exporter’s bank presents before shipment', 'ENDORSE_REFUSED', exporter, BANKS, [
        'present',
        id,
        ...letter.present,
      ])
      await act('carrier ships with the banks’ endorsements only', 'ENDORSEMENT_POLICY_FAILURE', carrier, BANKS, [
        'ship',
        id,
        letter.vessel,
      ])
    }
    await act(`carrier takes the goods aboard ${letter.vessel}`, 'VALID', carrier, SHIPPING, ['ship', id, letter.vessel])
    const presents = act('exporter’s bank presents the documents', 'VALID', exporter, BANKS, ['present', id, ...letter.present])
    await (index === Math.floor(file.letters.length / 2) ? Promise.all([presents, parties.injectFault()]) : presents)
    if (letter.decision === 'refuse') {
      await act('importer’s bank refuses the documents', 'VALID', importer, BANKS, [
        'refuse',
        id,
        letter.discrepancy ?? 'discrepant documents',
      ])
      await act('importer’s bank is asked to pay all the same', 'ENDORSE_REFUSED', importer, BANKS, ['pay', id])
      continue
    }
    await act('importer’s bank accepts the documents', 'VALID', importer, BANKS, ['accept', id])
    const due = letter.amendTo ?? amount
    if (due > funds) {
      await act('importer’s bank would pay more than it has', 'ENDORSE_REFUSED', importer, BANKS, ['pay', id])
      continue
    }
    funds -= due
    for (const step of await payTwice(importer, id)) await record(step)
    await act('importer’s bank is asked to pay again', 'ENDORSE_REFUSED', importer, BANKS, ['pay', id])
  }

  reporter.heading('Balances')
  const facts: [string, string][] = []
  for (const bank of Object.keys(file.accounts)) {
    facts.push([short(bank), money(Number(Buffer.from(await withRetry(() => importer.evaluate('balance', bank))).toString()))])
  }
  reporter.facts(facts)
  return { refused: steps.filter(({ outcome }) => outcome !== 'valid').length, unexpected }
}

/** Shows the terms as a bank's peer has them, and their hash, which is all that the carrier's peer has. */
async function compareViews(bank: Contract, carrier: Contract, id: string, reporter: Reporter): Promise<void> {
  const read = async (contract: Contract, name: string, mspId: string): Promise<string> =>
    Buffer.from(await withRetry(() => contract.evaluate(name, id, { endorsingOrganizations: [mspId] }))).toString()
  const terms = await read(bank, 'terms', EXPORTER_BANK)
  const hash = JSON.parse(await read(carrier, 'termsHash', CARRIER)) as string
  if (hash !== createHash('sha256').update(terms).digest('hex'))
    throw new Error(`the carrier has another hash for ${id}: ${hash}`)
  reporter.note(`the banks see     ${terms}`)
  reporter.note(`the carrier sees  ${hash}, the SHA-256 of that`)
}

/** Endorses two payments of one letter before either is ordered. Only one of them commits as valid. */
async function payTwice(contract: Contract, id: string): Promise<Step[]> {
  const started = performance.now()
  // Retry both together: a peer that was down for one endorsement may be back for the other.
  const transactions = await withRetry(() => Promise.all([0, 1].map(() => propose(contract, BANKS, ['pay', id]).endorse())))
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
      reason: message,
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

function propose(
  contract: Contract,
  endorsers: readonly string[],
  [name = '', ...args]: readonly string[],
  transient: Transient = {},
) {
  const call: CallArguments = [...args, { endorsingOrganizations: endorsers, transient }]
  return contract.newProposal(name, ...call)
}

/**
 * Returns a predictable salt, so that every run ends with the same content hash. It protects nothing: an application must use a
 * random one, such as `randomBytes(16).toString('hex')`.
 */
const fixedSalt = (name: string): string => `fixed salt for ${name}`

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
