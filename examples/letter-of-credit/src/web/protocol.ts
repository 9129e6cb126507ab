// What the backend and the pages share.
import type { DatedChange, LetterWithBill, Terms } from '../letter.ts'
import { CARRIER, EXPORTER_BANK, IMPORTER_BANK } from '../organizations.ts'

/** The roles, by their name in URLs. Each acts with the identity of its own organization. */
export const ROLES = {
  'importer-bank': { mspId: IMPORTER_BANK, label: 'Importer’s bank' },
  'exporter-bank': { mspId: EXPORTER_BANK, label: 'Exporter’s bank' },
  carrier: { mspId: CARRIER, label: 'Carrier' },
} as const

export type Role = keyof typeof ROLES

export type Stage = LetterWithBill['status'] | 'shipped'

/** Shipment is recorded in the bill of lading, not in the letter. */
export function stageOf({ status, bill }: LetterWithBill): Stage {
  return status === 'issued' && bill?.status === 'shipped' ? 'shipped' : status
}

/** The stages in which a letter waits for each role. */
export const TURNS: Readonly<Record<Role, readonly Stage[]>> = {
  'importer-bank': ['accepted', 'presented', 'applied'],
  'exporter-bank': ['shipped'],
  carrier: ['issued'],
}

/** The fields of each action, besides the letter's `id`. Amounts are in cents. */
interface ActionFields {
  apply: { applicant: string; beneficiary: string; goods: string; amount: number; documents: string[] }
  issue: object
  withdraw: object
  amend: { amount: number }
  ship: { vessel: string }
  present: { documents: string[] }
  accept: object
  refuse: { discrepancy: string }
  pay: object
}

export type Action = keyof ActionFields

/** The body of `POST /api/ROLE/actions/ACTION`. With `alone`, only the role's own organization is asked to endorse. */
export type ActionRequest<A extends Action = Action> = ActionFields[A] & { id: string; alone?: boolean }

export const PHASES = ['endorse', 'order', 'commit'] as const

/** One line of the response to an action: a phase of the transaction has ended. If its outcome is unknown, a later line replaces it. */
export interface PhaseResult {
  readonly phase: (typeof PHASES)[number]
  readonly milliseconds?: number
  readonly summary: string
  /** The transaction's page in the explorer, once it is in a block. */
  readonly link?: string
  /** Why the transaction ended here. */
  readonly failure?: { readonly code: string; readonly explanation: string; readonly isUnknown?: true }
}

/** A letter as a role sees it. Only the banks get `terms`, and the `discrepancy` of a refused letter. */
export interface LetterView extends LetterWithBill {
  readonly terms?: Terms
  readonly termsHash: string
}

/** The response of `GET /api/ROLE/letter?id=ID`. */
export interface LetterDetails extends LetterView {
  readonly history: readonly (DatedChange & { readonly link: string })[]
  /** For a paid letter, the path of its receipt and the command that fetches and verifies it. */
  readonly receipt?: { readonly path: string; readonly command: string }
}

/** The response of `GET /api/ROLE/letters?bookmark=BOOKMARK`. */
export interface LetterList {
  /** On the first page, letters whose next step is the role's. `letters` leaves them out. */
  readonly waiting: readonly LetterView[]
  readonly letters: readonly LetterView[]
  /** Selects the next page. Empty on the last one. */
  readonly bookmark: string
  /** The balance of a bank, and the part of it that is set aside for issued letters, in cents. */
  readonly account?: { readonly balance: number; readonly reserved: number }
}

/** Where a person of the importer's bank has a key certified, and sends what it signs with that key. */
export const ENROLL_PATH = '/api/importer-bank/enroll'
export const RELAY_PATH = '/api/importer-bank/ledger'
/** Some letters, such as the Hangul filler, are invisible. */
export const NAME_PATTERN = "(?!\\p{Default_Ignorable_Code_Point})\\p{L}[\\p{L}\\p{M} .'’\\-]{0,63}"

/** `request` is a certificate signing request in PEM. */
export interface EnrollmentRequest {
  readonly name: string
  readonly request: string
}

export interface Enrollment {
  readonly channel: string
  /** PEM. */
  readonly certificate: string
}

/** The accounts have no exchange rates, so all letters are in one currency. */
export const CURRENCY = 'USD'
export const MAX_TEXT_LENGTH = 200
export const MAX_AMOUNT = 1e14
export const ID_PATTERN = '[A-Za-z0-9][A-Za-z0-9\\-]{0,31}'

export function money(cents: number, currency = CURRENCY): string {
  return `${currency} ${(cents / 100).toLocaleString('en-US', { minimumFractionDigits: 2 })}`
}
