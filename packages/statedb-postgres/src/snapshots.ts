import { StateError } from '@heddle/api/state-db'
import { Mutex } from '@heddle/api/utilities'
import { ConnectionShare, type StateServer } from '@heddle/storage'
import type { Session } from './pool.ts'

/** Runs a task on a connection. */
export type Use = <T>(task: (session: Session) => Promise<T>) => Promise<T>

/** A read-only REPEATABLE READ transaction. Its readers share its connection, one statement at a time. */
export class Snapshot {
  /** Resolves when the transaction has ended and its connection is back in the pool. */
  readonly ended: Promise<void>
  /** Resolves when the snapshot is fixed, or with undefined if the transaction could not begin. */
  readonly session: Promise<Session | undefined>
  private readonly ending = Promise.withResolvers<void>()
  private readonly statements = new Mutex()
  private readonly idle: NodeJS.Timeout
  private isOpen = true

  /** @param fix runs the first query, which is what fixes the snapshot */
  constructor(use: Use, fix: (session: Session) => Promise<unknown>, timeoutMs: number) {
    const begun = Promise.withResolvers<Session | undefined>()
    this.session = begun.promise
    // The server ends a transaction that is idle for this long, and its place must not stay taken.
    this.idle = setTimeout(() => this.end(), timeoutMs).unref()
    this.ended = use(async (session) => {
      await session.query('BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY')
      await fix(session)
      begun.resolve(session)
      await this.ending.promise
      await this.statements.idle()
      await session.query('ROLLBACK')
    }).catch(() => {
      this.end()
      begun.resolve(undefined)
    })
  }

  /** @throws StateError STATE_SNAPSHOT_EXPIRED if the transaction has ended, because no other connection has its state */
  use<T>(task: (session: Session) => Promise<T>): Promise<T> {
    const expired = (cause?: unknown) =>
      new StateError('STATE_SNAPSHOT_EXPIRED', 'the PostgreSQL transaction of this read has ended; try again', {}, { cause })
    return this.statements.run(async () => {
      if (!this.isOpen) throw expired()
      this.idle.refresh()
      try {
        return await task((await this.session)!)
      } catch (error) {
        this.end()
        throw error instanceof StateError && error.duty === 'retry' ? expired(error) : error
      }
    })
  }

  /** Ends the transaction after the statement that is running. */
  end(): void {
    this.isOpen = false
    clearTimeout(this.idle)
    this.ending.resolve()
  }
}

/** The open snapshots of one peer. Each holds a connection, so they are limited to a share of the pool. */
export class Snapshots {
  private readonly open = new Set<Snapshot>()
  private readonly limit: number
  private readonly timeoutMs: number

  constructor({ connections, timeoutMs }: StateServer) {
    this.limit = ConnectionShare.sizeOf(connections)
    this.timeoutMs = timeoutMs
  }

  /** Returns a snapshot of the current state, or undefined if the share is used up or the server failed. */
  async begin(use: Use, fix: (session: Session) => Promise<unknown>): Promise<Snapshot | undefined> {
    if (this.open.size >= this.limit) return undefined
    const snapshot = new Snapshot(use, fix, this.timeoutMs)
    this.open.add(snapshot)
    void snapshot.ended.then(() => this.open.delete(snapshot))
    return (await snapshot.session) && snapshot
  }

  /** Resolves when the snapshots that are open now have ended. Those that outlast the timeout are ended. */
  async drain(): Promise<void> {
    const open = [...this.open]
    const timer = setTimeout(() => this.end(open), this.timeoutMs).unref()
    await Promise.all(open.map(({ ended }) => ended))
    clearTimeout(timer)
  }

  /** Ends some snapshots, by default all. */
  end(snapshots: Iterable<Snapshot> = this.open): void {
    for (const snapshot of snapshots) snapshot.end()
  }
}
