/** Fewer consenters tolerate no fault. */
export const MIN_CONSENTERS = 4
/** Bounds the signatures in a certificate. */
export const MAX_CONSENTERS = 256

/**
 * The most blocks that one instance of a chained protocol agrees on, and so the most that a chain holds beyond its last final block. Each
 * new instance waits for the previous one's finality, which costs about one round. A restored consenter sits out up to this many more blocks.
 */
export const CHAINED_SPAN_BLOCKS = 16
/**
 * After this many empty links in a row, a leader proposes the next one only with a repetition, and only while a block is awaited. A protocol
 * that gets certificates but no decision would otherwise fill the vote log at the speed of the network.
 */
export const PROMPT_EMPTY_LINKS = 8
/** Bounds the links in the answer to a request for a value. */
export const MAX_LINKS_PER_MESSAGE = 64

/** A message that is more heights ahead than this is dropped. A consenter that lags so far fetches blocks instead. */
export const MAX_HEIGHTS_AHEAD = 64

/** Bounds the name of a protocol's step, which each vote carries. */
export const MAX_STEP_BYTES = 32
/** A protocol's votes are repeated, and a missing batch is requested, this many times per round timeout. */
export const RESENDS_PER_TIMEOUT = 4
/** Beside the last two rounds, each repetition includes this many earlier ones, and the next repetition goes on with older ones. */
export const OLDER_ROUNDS_PER_RESEND = 4
/** The round timeouts for which a round is extended while its batch is arriving. After them, any leader is replaced. */
export const MAX_EXTENSION_TIMEOUTS = 4
/** The verdicts on this many signatures of votes are remembered. */
export const VERIFIED_VOTES = 2048

/** The size in bytes at which the vote log starts a new segment. */
export const VOTE_SEGMENT_BYTES = 16 * 1024 * 1024

/** A message may quote this many votes of each consenter: enough for the reports of a quorum and two certificates. */
export const QUOTES_PER_CONSENTER = 3
/** The room that a message may take beyond its ids, for each consenter, in the longest signatures. It holds the quoted votes. */
export const OVERHEAD_SIGNATURES_PER_CONSENTER = 2 * QUOTES_PER_CONSENTER
/** The bytes of framing per envelope that do not count toward the channel's batch size. */
export const ENVELOPE_OVERHEAD_BYTES = 16

/** The messages of one sender that may wait for verification or for their height, and their bytes beyond one largest message. */
export const INBOX_MESSAGES = 256
export const INBOX_BYTES = 16 * 1024 * 1024

/** The total `queueWeight` of the envelopes that one other consenter may have in this node's pool. A single envelope may exceed it. */
export const FORWARDED_WEIGHT = 64 * 1024 * 1024
/** For up to this long, an invalid envelope keeps its part of that weight. This bounds the rate at which a faulty consenter can cause checks. */
export const INVALID_FORWARD_MS = 60_000
/** After a forwarded config transaction, its sender's next one waits this many times as long as the verification took. */
export const CONFIG_REST_FACTOR = 9
/** The longest such wait unless the transaction was invalid. A correct sender must get its updates in well before it complains. */
export const MAX_CONFIG_REST_MS = 200

/**
 * The bytes of a proposal that a quorum is not known to have. It is sized to half a round timeout. An uplink of 1 Mbit/s carries the maximum
 * to three consenters within one extended round, in case clients suddenly stop sending to all.
 */
export const PROPOSAL_WINDOW_BYTES = { min: 4 * 1024, initial: 64 * 1024, max: 256 * 1024 }
/** The bytes that a consenter has requested from another at a time. The maximum fills 160 Mbit/s at a round trip of 100 ms. */
export const FETCH_WINDOW_BYTES = { min: 8 * 1024, initial: 32 * 1024, max: 2 * 1024 * 1024 }
export const MAX_PIECE_BYTES = 256 * 1024
/** A message with pieces ends after this many bytes, so that the receiver sees progress on a slow link. */
export const PIECES_MESSAGE_BYTES = 16 * 1024
/** A consenter fetches one announced envelope above this size at a time from each other. */
export const LARGE_ENVELOPE_BYTES = 64 * 1024
/** Bounds the lists of an announcement, a request and its answer. */
export const MAX_IDS_PER_MESSAGE = 1024
/** The missing envelopes in each of the four queues for one consenter, and the ordered ones that are at least remembered. */
export const MAX_ANNOUNCED_IDS = 10_000
/** This many of the oldest envelopes are announced again in each period, so that a consenter that has restarted soon has work. */
export const ALWAYS_REPEATED_IDS = 16
/**
 * A client mostly sends an envelope to all consenters. So a consenter first announces it only to this many others and to the leader, and sends
 * at least this many heartbeats per tick. In a committee of up to seven, those are all others.
 */
export const NEIGHBORS = 6
/** The copies of an envelope that a consenter gets at full speed: one, and one after a restart. Any others come at the given rate. */
export const FREE_COPIES = 2
export const EXTRA_COPY_BYTES_PER_MS = 8
/** A proposer serves its batches for this many blocks, to the consenters that were not in the fastest quorum. */
export const SERVED_HEIGHTS = 2

/** A leader proposes nothing while more of its blocks than this are not durable. */
export const MAX_PENDING_BLOCKS = 8

/** The heights of this many orderers are remembered. */
export const MAX_HEIGHT_CLAIMS = 1024
/** A node whose claimed blocks could not be fetched is ignored for a time that doubles within these bounds. */
export const FALSE_CLAIM_INITIAL_BACKOFF_MS = 1000
export const FALSE_CLAIM_MAX_BACKOFF_MS = 60_000
/** A fetch from all nodes that takes longer than this is accompanied by one from the consenters that claim the blocks. */
export const DIRECT_FETCH_AFTER_MS = 1000

/**
 * How far beyond the last block of a correct witness a span can begin in which a restored consenter has voted. The host has fetched that
 * block. A consenter opens a span at most two heights after its own last block, and whichever consenter sealed that block had synced the one
 * two heights before. Rounds, locks and chains end with their span, so the consenter may vote in every span that begins later.
 */
export const MAX_VOTE_LEAD = 4
