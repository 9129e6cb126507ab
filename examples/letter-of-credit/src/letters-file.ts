import { readFile } from 'node:fs/promises'

/** One letter of the data file: its terms, and what happens to it. */
interface LetterPlan {
  readonly id: string
  readonly applicant: string
  readonly beneficiary: string
  readonly amount: number
  readonly currency: string
  readonly goods: string
  readonly documents: readonly string[]
  readonly amendTo?: number
  readonly vessel: string
  readonly present: readonly string[]
  readonly decision: 'accept' | 'refuse'
  readonly discrepancy?: string
}

export interface LettersFile {
  /** Opening balances by MSP ID. */
  readonly accounts: Readonly<Record<string, number>>
  readonly letters: readonly LetterPlan[]
}

/** The letters file is invalid. The message names the file, the field and the expected value. */
export class LettersFileError extends Error {
  readonly code = 'LETTERS_FILE_INVALID'
}

/**
 * Reads and validates a letters file.
 * @throws LettersFileError
 */
export async function readLetters(path: string): Promise<LettersFile> {
  const text = await readFile(path, 'utf8').catch((error: Error) => {
    throw new LettersFileError(`cannot read ${path}: ${error.message}`)
  })
  let data: unknown
  try {
    // Some editors write a byte order mark.
    data = JSON.parse(text.replace(/^\uFEFF/, ''))
  } catch (error) {
    throw new LettersFileError(`${path} is not JSON: ${(error as Error).message}`)
  }
  const invalid = (field: string, expected: string): never => {
    throw new LettersFileError(`${path}: ${field} must be ${expected}`)
  }
  const object = (value: unknown, field: string): Record<string, unknown> =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? (value as Record<string, unknown>)
      : invalid(field, 'an object')
  const string = (value: unknown, field: string): string =>
    typeof value === 'string' && value.length > 0 && !FORBIDDEN_CHARACTERS.test(value)
      ? value
      : invalid(field, 'a non-empty string without control characters')
  const strings = (value: unknown, field: string): string[] =>
    Array.isArray(value) ? value.map((each, index) => string(each, `${field}[${index}]`)) : invalid(field, 'a list of strings')
  const amount = (value: unknown, field: string): number =>
    Number.isSafeInteger(value) && (value as number) > 0 ? (value as number) : invalid(field, 'a positive integer, in cents')

  const file = object(data, 'the file')
  unknownKeys(file, ['accounts', 'letters'], 'the file', invalid)
  const accounts = Object.fromEntries(
    Object.entries(object(file.accounts, 'accounts')).map(([bank, balance]) => [
      string(bank, 'each name in accounts'),
      amount(balance, `accounts.${bank}`),
    ]),
  )
  for (const bank of ['ImporterBankMSP', 'ExporterBankMSP'])
    if (accounts[bank] === undefined) invalid(`accounts.${bank}`, 'present: both banks need an account')
  // Payments only move money, so if the total is a safe integer, every balance is too.
  if (!Number.isSafeInteger(Object.values(accounts).reduce((sum, balance) => sum + balance, 0)))
    invalid('accounts', `at most ${Number.MAX_SAFE_INTEGER} cents in total`)
  if (!Array.isArray(file.letters) || file.letters.length === 0) invalid('letters', 'a list of at least one letter')
  const seen = new Set<string>()
  const letters = (file.letters as unknown[]).map((each, index): LetterPlan => {
    const field = `letters[${index}]`
    const letter = object(each, field)
    unknownKeys(letter, KEYS, field, invalid)
    const id = string(letter.id, `${field}.id`)
    if (seen.has(id)) invalid(`${field}.id`, `unique; '${id}' appears twice`)
    seen.add(id)
    const decision = letter.decision
    if (decision !== 'accept' && decision !== 'refuse') invalid(`${field}.decision`, "'accept' or 'refuse'")
    const documents = strings(letter.documents, `${field}.documents`)
    const present = strings(letter.present, `${field}.present`)
    const missing = documents.filter((each) => !present.includes(each))
    if (decision === 'accept' && missing.length > 0)
      invalid(`${field}.decision`, `'refuse', as ${missing.join(', ')} is not among the documents of 'present'`)
    return {
      id,
      applicant: string(letter.applicant, `${field}.applicant`),
      beneficiary: string(letter.beneficiary, `${field}.beneficiary`),
      amount: amount(letter.amount, `${field}.amount`),
      currency: string(letter.currency, `${field}.currency`),
      goods: string(letter.goods, `${field}.goods`),
      documents,
      ...(letter.amendTo === undefined ? {} : { amendTo: amount(letter.amendTo, `${field}.amendTo`) }),
      vessel: string(letter.vessel, `${field}.vessel`),
      present,
      decision: decision as 'accept' | 'refuse',
      ...(letter.discrepancy === undefined ? {} : { discrepancy: string(letter.discrepancy, `${field}.discrepancy`) }),
    }
  })
  return { accounts, letters }
}

/** Characters that a ledger key cannot contain or that a terminal would interpret. */
const FORBIDDEN_CHARACTERS = /[\p{Cc}\p{Cs}\u{10ffff}]/u

const KEYS = [
  'id',
  'applicant',
  'beneficiary',
  'amount',
  'currency',
  'goods',
  'documents',
  'amendTo',
  'vessel',
  'present',
  'decision',
  'discrepancy',
]

function unknownKeys(
  object: Record<string, unknown>,
  known: readonly string[],
  field: string,
  invalid: (field: string, expected: string) => never,
): void {
  for (const key of Object.keys(object)) if (!known.includes(key)) invalid(`${field}.${key}`, `one of ${known.join(', ')}`)
}
