/** A vote that is more rounds ahead than this is dropped. A consenter that lags so far learns the round from complaints. */
export const MAX_ROUNDS_AHEAD = 64

/** The round timeout doubles with each failed round of a height, at most this many times. */
export const MAX_TIMEOUT_DOUBLINGS = 6

/** A message that carries a batch is resent this many times per round timeout. Other votes are resent on every tick. */
export const BATCH_RESENDS_PER_TIMEOUT = 3
