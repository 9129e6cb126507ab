import { findConsenter } from '@heddle/api/internal/channel/consenters'
import type { ChannelHost } from '@heddle/api/ordering-service'
import type { Logger } from '@heddle/api/utilities'
import { claimEpochFolder } from '../../epoch-folder.ts'
import { setAside } from '../../set-aside.ts'
import { firstOfSpan, firstVotedHeight, floorAfterLoss, mayVote } from '../agreement/span-bounds.ts'
import { BftError } from '../errors.ts'
import type { VoteRecord } from '../format/records.ts'
import { VOTE_SEGMENT_BYTES } from '../limits.ts'
import { VoteLog, type VoteLogOptions } from './vote-log.ts'

export interface OpenVotesDeps extends Pick<VoteLogOptions, 'readFormer'> {
  readonly host: ChannelHost
  readonly logger: Logger
  readonly isChained: boolean
  /** The folder for the vote logs of all channels. */
  readonly folder: string
  readonly signal: AbortSignal
  /** Called before a step that waits for other nodes. */
  readonly onDelay: () => void
}

/** A log, and its votes for the spans that the chain has not passed. */
export interface Votes {
  readonly log: VoteLog
  readonly records: readonly VoteRecord[]
}

/**
 * Opens a channel's vote log, and makes up for the votes that it may lack: voting twice in one span would make this consenter one of the
 * f faulty ones. Resolves with undefined if the signal aborts.
 *
 * @throws BftError BFT_VOTE_LOG_FORMAT; DiskError; OrderError
 */
export async function openVotes(deps: OpenVotesDeps): Promise<Votes | undefined> {
  const { host, logger, signal, readFormer, isChained } = deps
  const { environment, recovery } = host
  const folder = await claimEpochFolder(deps.folder, host)
  // The last config block may not be durable, so the records of a span that it has ended stay a little longer.
  const durableTip = (): number => firstOfSpan({ number: host.tip.number - host.load.blocks, lastConfig: 0 }, isChained) - 1
  const open = () => VoteLog.open({ environment, readFormer, folder, segmentBytes: VOTE_SEGMENT_BYTES, durableTip })
  let damage: unknown
  const found = await open().catch((error: unknown) => {
    if (!(error instanceof BftError && error.code === 'BFT_VOTE_LOG_CORRUPT')) throw error
    damage = error
  })
  if (!recovery.isRestored && (!found || (found.log.isMissing && mayHaveVoted(host)))) {
    logger.warn({ err: damage }, 'this consenter has lost its vote log, and counts as restored')
    deps.onDelay()
    await recovery.reportLoss(signal)
    if (signal.aborted) return undefined
  }
  if (!found) await setAside({ ...environment, logger }, folder, damage)
  const votes = found || (await open())
  try {
    return await makeUp(votes, deps)
  } catch (error) {
    await votes.log.close()
    throw error
  }
}

/** Whether a node without a vote log must have had one. One that a config block has just made a consenter has not. */
function mayHaveVoted({ recovery, tip, config, identity, genesisNumber, genesisConfig }: ChannelHost): boolean {
  if (recovery.isNew || findConsenter(config, identity) === undefined) return false
  return tip.number > (findConsenter(genesisConfig, identity) === undefined ? tip.lastConfig : genesisNumber)
}

async function makeUp({ log, records }: Votes, { host, logger, isChained }: OpenVotesDeps): Promise<Votes> {
  const { recovery, tip } = host
  if (recovery.lost !== undefined && firstOfSpan(tip, isChained) <= tip.number) return endSpan(log, host)
  const lacksBlocks = !mayVote(log.firstHeight, tip, isChained, records)
  // A quorum has voted on the last block, so if consenters were only moved, enough of them keep their votes.
  const hasAllVotes = !recovery.isRestored || (recovery.isCopy && log.reaches(tip.number))
  const startsOver = recovery.isPending && (!hasAllVotes || lacksBlocks)
  if (startsOver) {
    // With more than f consenters restored, none of them would ever vote. The operator has accepted the longest chain instead.
    const height = recovery.lost === undefined ? floorAfterLoss(tip.number) : 0
    await log.startAt(height)
    logger.info({ height: firstVotedHeight(height, isChained) }, 'this consenter has caught up, and votes from the given height')
  } else if (log.isMissing) {
    // From now on, a missing log is a lost one.
    await log.startAt(0)
  } else if (lacksBlocks)
    logger.warn(
      { height: log.firstHeight },
      'this consenter may have voted on blocks that its chain lacks; it does not vote before it has them',
    )
  if (recovery.isPending) await recovery.complete()
  return { log, records: startsOver ? [] : records }
}

/**
 * Begins a new span after the chain that the operator has accepted. Some consenters have forgotten the rounds and locks of the current one,
 * so its certificates could contradict their new votes. A vote names its span, which makes those certificates worthless.
 */
async function endSpan(log: VoteLog, { recovery, tip }: ChannelHost): Promise<Votes> {
  const height = tip.number + 1
  const records: VoteRecord[] = [{ type: 'round', height, round: 0 }]
  await log.startAt(height)
  await log.append(records)
  await recovery.complete()
  return { log, records }
}
