import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { sleep } from '@heddle/api/utilities'
import { Tokens } from '@heddle/core'
import type { Scope } from '@heddle/core/internal/compose/scope'
import type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import { JoinedChannels } from '../../nodes/joined-channels.ts'
import { retainedSnapshot } from './base.ts'
import { SnapshotError } from './errors.ts'
import type { JoinBySnapshotOptions, LedgerSnapshot, SnapshotProgress } from './ledger-snapshot.ts'
import { JOIN_BY_SNAPSHOT_WAIT_MS } from './limits.ts'
import { openSnapshot } from './snapshot-folder.ts'
import type { SnapshotReader } from './snapshot-reader.ts'

/** A snapshot that a peer starts a channel's ledger from. */
interface Offer extends JoinBySnapshotOptions {
  readonly snapshot: SnapshotReader
}

export const SnapshotJoinsToken = coreToken<SnapshotJoins>('SnapshotJoins')

/** Decides which channels a peer starts from a snapshot, and joins them one at a time. It outlives restarts of the peer. */
export class SnapshotJoins {
  private readonly offers = new Map<string, Offer>()
  private current: { readonly folder: string; progress: SnapshotProgress | undefined } | undefined

  /** The join at run time that is in progress. */
  get joining(): { readonly folder: string; readonly progress: SnapshotProgress | undefined } | undefined {
    return this.current
  }

  /** Makes the peer start a ledger from a snapshot when it opens the snapshot's channel and has no ledger for it. */
  offer(snapshot: SnapshotReader, options: JoinBySnapshotOptions): void {
    this.offers.set(snapshot.info.channel, { ...options, snapshot })
  }

  /** Returns the snapshot that is offered for a channel, with a listener for the progress of the join. */
  offerFor(channel: string): Offer | undefined {
    const offer = this.offers.get(channel)
    const progress = (now: SnapshotProgress): void => {
      if (this.current !== undefined) this.current.progress = now
      offer?.progress?.(now)
    }
    return offer && { ...offer, progress }
  }

  /** Returns the channels that the peer joined by a snapshot at run time. A join that crashed before it stored anything is forgotten. */
  async joined(scope: Scope): Promise<readonly string[]> {
    const disk = scope.get(Tokens.Disk)
    const joined = new JoinedChannels(disk)
    const channels: string[] = []
    for (const channel of await joined.bySnapshot()) {
      if ((await retainedSnapshot(disk, channel)) === undefined) await joined.unmarkBySnapshot(channel)
      else channels.push(channel)
    }
    return channels
  }

  /**
   * Joins a channel at run time.
   *
   * @param exclusively runs a task unless the peer has the channel, and keeps other joins out meanwhile
   * @param open opens and serves the channel
   */
  async join(
    scope: Scope,
    source: LedgerSnapshot | string,
    options: JoinBySnapshotOptions,
    exclusively: (channel: string, task: () => Promise<void>) => Promise<void>,
    open: (channel: string) => Promise<void>,
  ): Promise<SnapshotInfo> {
    if (this.current !== undefined)
      throw new SnapshotError(
        'SNAPSHOT_BUSY',
        `a ledger is being created from a snapshot at ${this.current.folder}; try again later`,
      )
    this.current = { folder: typeof source === 'string' ? source : (source.path ?? 'memory'), progress: undefined }
    try {
      const snapshot = await openSnapshot(source)
      const { channel, hash } = snapshot.info
      const disk = scope.get(Tokens.Disk)
      await exclusively(channel, async () => {
        // An earlier attempt may have failed after it stored its snapshot.
        const stored = await retainedSnapshot(disk, channel)
        if (stored !== undefined && stored.info.hash !== hash)
          throw new NetworkError(
            'NETWORK_CHANNEL_KNOWN',
            `ledger [${channel}] already exists, from snapshot ${stored.info.hash}`,
            { channel },
          )
        const joined = new JoinedChannels(disk)
        await joined.markBySnapshot(channel)
        this.offer(snapshot, options)
        try {
          await open(channel)
        } catch (error) {
          // Otherwise every later start of the peer would fail on it. A join that a stop interrupted continues at the next start.
          if (scope.isOpen) await joined.unmarkBySnapshot(channel)
          throw error
        } finally {
          this.offers.delete(channel)
        }
      })
      return snapshot.info
    } finally {
      this.current = undefined
    }
  }
}

/** Waits for a join for a short time. If it fails after that, the failure is logged. */
export async function continueInBackground(scope: Scope, joining: Promise<unknown>): Promise<void> {
  const { clock, logger } = scope.get(Tokens.Environment)
  const settled = new AbortController()
  joining.catch((err: unknown) => logger.error({ err }, 'failed to join a channel by a snapshot')).finally(() => settled.abort())
  await Promise.race([joining, sleep(clock, JOIN_BY_SNAPSHOT_WAIT_MS, settled.signal)])
}
