import * as z from 'zod'

/** In the smallest unit of the currency, so that sums are exact. */
export const Cents = z.int().positive()

export const ById = z.object({ id: z.string().min(1) })

/** `documents` are those that the beneficiary has to present. */
export const Application = ById.extend({ applicant: z.string(), beneficiary: z.string(), documents: z.array(z.string()) })

/** The public part of a letter of credit. It holds no transaction ID, time or certificate, so identical runs produce identical states. */
export const Letter = Application.extend({
  status: z.enum(['applied', 'issued', 'presented', 'accepted', 'refused', 'paid', 'withdrawn']),
  amendments: z.int(),
  presented: z.array(z.string()),
  // Only the letters of older ledgers have this in public.
  discrepancy: z.string().optional(),
})

/** The commercial terms of a letter. Only the banks' peers have them. */
export const Terms = z.object({ amount: Cents, currency: z.string(), goods: z.string() })

// The defaults are for records from before these fields existed.
export const StoredTerms = Terms.extend({ id: z.string().default('') })
/** `reserved` is the part of the balance that issued letters need. */
export const Account = z.object({ bank: z.string(), balance: z.int().min(0), reserved: z.int().default(0) })

/** Why the importer's bank has refused the documents. Only the banks' peers have it. */
export const Refusal = ById.extend({ discrepancy: z.string() })

/** The carrier's bill of lading. It exists once the letter is issued, and has its own endorsement policy. */
export const Bill = z.object({ letter: z.string(), status: z.enum(['awaited', 'shipped']), vessel: z.string().optional() })

export const LetterWithBill = Letter.extend({ bill: Bill.nullable() })

/** `time` is the client's, in milliseconds since 1970. */
export const DatedChange = z.object({
  change: z.enum([...Letter.shape.status.options, 'amended', 'shipped']),
  transactionId: z.string(),
  time: z.number(),
})

export type Letter = z.infer<typeof Letter>
export type Terms = z.infer<typeof Terms>
export type LetterWithBill = z.infer<typeof LetterWithBill>
export type DatedChange = z.infer<typeof DatedChange>
