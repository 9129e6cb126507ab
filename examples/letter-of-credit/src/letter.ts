/** The status of a letter of credit. It only moves forward. */
export type LetterStatus = 'applied' | 'issued' | 'presented' | 'accepted' | 'refused' | 'paid'

/**
 * The public part of a letter of credit. It holds no transaction ID, time or certificate, so identical runs produce
 * identical states.
 */
export interface Letter {
  readonly id: string
  readonly applicant: string
  readonly beneficiary: string
  /** Documents that the beneficiary has to present. */
  readonly documents: readonly string[]
  readonly status: LetterStatus
  readonly amendments: number
  /** Documents that were presented. */
  readonly presented: readonly string[]
  /** Why the documents were refused. */
  readonly discrepancy?: string
}

/** The commercial terms of a letter. Only the banks' peers have them. */
export interface Terms {
  /** In the smallest unit of the currency (cents), so that sums are exact. */
  readonly amount: number
  readonly currency: string
  readonly goods: string
}

/** The carrier's bill of lading. It has its own key-level endorsement policy. */
export interface BillOfLading {
  readonly letter: string
  readonly status: 'awaited' | 'shipped'
  readonly vessel?: string
}

/** The result of `show`. A letter has a bill of lading from the time it is issued. */
export interface LetterWithBill extends Letter {
  readonly bill: BillOfLading | null
}

/** The result of `list`. */
export interface LetterPage {
  readonly letters: readonly LetterWithBill[]
  /** Selects the next page. Empty on the last one. */
  readonly bookmark: string
}

/** An entry in the result of `history`. */
export interface DatedChange {
  readonly change: LetterStatus | 'amended' | 'shipped'
  readonly transactionId: string
  /** The client's timestamp, in milliseconds since 1970. */
  readonly time: number
}

/** The MSP IDs of the example's three organizations. */
export const IMPORTER_BANK = 'ImporterBankMSP'
export const EXPORTER_BANK = 'ExporterBankMSP'
export const CARRIER = 'CarrierMSP'
