/** How long an undecided broadcast on a BFT channel waits for the last f consenters before its outcome is reported as unknown. */
export const LAST_ANSWERS_TIMEOUT_MS = 5_000

/** A consenter gets no more envelopes while it owes answers to this many bytes of decided ones. A small envelope counts as 4 KiB. */
export const MAX_UNANSWERED_BYTES = 32 * 1024 * 1024
export const MIN_UNANSWERED_ENVELOPE_BYTES = 4096
