import type { StateDB } from '@heddle/api'
import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import { hashedNamespace, implicitCollection, LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { type StateSupport, StateSupportToken } from '@heddle/api/internal/ports/state-support'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import { privateNamespace } from '@heddle/api/ledger'
import type { IndexDefinition } from '@heddle/api/state-db'
import type { Logger, Timer } from '@heddle/api/utilities'
import { Mutex } from '@heddle/api/utilities'
import { type Committer, CommitterToken } from '../../commit/pipeline/committer.ts'
import { type DisseminationHost, DisseminationHostToken } from '../../deliver/peer/dissemination-host.ts'
import { inject, injectable } from '../../injection.ts'
import { type LedgerReader, LedgerReaderToken } from '../../node/peer/ledger-reader.ts'
import { readDefinition } from '../definitions.ts'
import { approvedDefinitions } from '../packages/package-references.ts'
import { type ChaincodeRegistry, ChaincodeRegistryToken } from './chaincode-registry.ts'

/** How long the peer waits after the state database failed to build indexes. */
const RETRY_MS = 30_000
/** Clients can invent kinds of queries, so only this many are reported. */
const MAX_WARNINGS = 1_000
/** Each check compiles its query again. Under load, further queries are not checked. */
const MAX_QUEUED_CHECKS = 16

export const ChannelIndexesToken = coreToken<ChannelIndexes>('ChannelIndexes')

/**
 * Keeps the indexes of a channel's state equal to those of the code that the peer runs, and warns of queries that none
 * of them serves. It works in the background: until an index is built, queries scan and return the same results.
 */
@injectable()
export class ChannelIndexes {
  private readonly logger: Logger
  /** The indexes of the current code, by namespace. */
  private readonly declared = new Map<string, IndexDefinition[]>()
  /** What the state database has built since the peer started, as JSON by namespace. */
  private readonly built = new Map<string, string>()
  private readonly reads = new Mutex()
  private readonly builds = new Mutex()
  private readonly checks = new Mutex()
  private queuedChecks = 0
  private readonly warned = new Set<string>()
  private readonly unsubscribe: (() => void)[] = []
  private retry: Timer | undefined
  private isReadQueued = false
  private isStopped = false

  constructor(
    @inject(PortTokens.StateDB) private readonly state: StateDB,
    @inject(CommitterToken) private readonly committer: Committer,
    @inject(LedgerReaderToken) private readonly ledger: LedgerReader,
    @inject(DisseminationHostToken) private readonly host: DisseminationHost,
    @inject(ChaincodeRegistryToken) private readonly chaincodes: ChaincodeRegistry,
    @inject(StateSupportToken) private readonly support: StateSupport,
  ) {
    this.logger = host.environment.logger.child({ subsystem: 'ledger', channel: host.channel })
  }

  start(): void {
    const approvals = hashedNamespace(LIFECYCLE_NAMESPACE, implicitCollection(this.host.mspId))
    this.unsubscribe.push(
      this.chaincodes.packages.onAdd(() => this.refresh()),
      this.committer.onCommit((_, { updates }) => {
        if (updates.touches(LIFECYCLE_NAMESPACE) || updates.touches(approvals)) this.refresh()
      }),
    )
    this.refresh()
  }

  /** Closing the state database interrupts a build in progress. */
  stop(): void {
    this.isStopped = true
    this.retry?.cancel()
    for (const each of this.unsubscribe) each()
  }

  /** Returns the query that the state database must run for a chaincode; see `StateSupport.applyNamedIndex`. */
  apply(definition: Parameters<ChaincodeRegistry['indexesOf']>[0], query: string, collection?: string): string {
    return this.support.applyNamedIndex(query, this.chaincodes.indexesOf(definition) ?? [], collection)
  }

  /** Logs a warning for the first query of its kind that no index serves. It names fields, but no values. */
  async check(namespace: string, text: string): Promise<void> {
    if (this.warned.size >= MAX_WARNINGS || this.queuedChecks >= MAX_QUEUED_CHECKS) return
    this.queuedChecks++
    try {
      await this.reads.idle()
      const findFields = () => this.support.unindexedFields(text, this.declared.get(namespace) ?? [])
      const unindexed = await this.checks.run(() => yieldToEventLoop().then(findFields))
      if (unindexed === undefined) return
      const fields = unindexed.slice(0, 10).map((field) => field.slice(0, 100))
      const kind = JSON.stringify([namespace, ...fields.toSorted()])
      if (this.warned.has(kind)) return
      this.warned.add(kind)
      this.logger.warn(
        { namespace, fields },
        'a rich query has no index and scans all values; add an index whose first field the query requires',
      )
    } catch {
      // The query is malformed, which the state database reports, or it is in that database's own language.
    } finally {
      this.queuedChecks--
    }
  }

  private refresh(): void {
    if (this.isReadQueued || this.isStopped) return
    if (this.state.setIndexes === undefined && this.declared.size === 0 && !this.chaincodes.packages.hasIndexes) return
    this.isReadQueued = true
    this.reads
      .run(() => this.read())
      .then(() => this.builds.run(() => this.build()))
      .catch((err: unknown) => {
        if (this.isStopped) return
        this.logger.warn({ err }, 'failed to build indexes; queries scan until a later attempt succeeds')
        this.retry?.cancel()
        this.retry = this.host.environment.clock.setTimer(RETRY_MS, () => this.refresh(), true)
      })
  }

  private async read(): Promise<void> {
    this.isReadQueued = false
    if (this.isStopped) return
    const channel = {
      name: this.host.channel,
      config: this.committer.config,
      view: () => this.ledger.rawView(),
      packageIds: () => this.chaincodes.packages.list().map(({ packageId }) => packageId),
    }
    for (const definition of await approvedDefinitions(channel, this.host.mspId)) {
      const indexes = this.chaincodes.indexesOf(definition)
      // The code is not installed yet, and will probably need the existing indexes.
      if (indexes === undefined) continue
      const { name } = definition
      const collections = (await readDefinition(this.ledger.state, name))?.collections.map((each) => each.name) ?? []
      for (const each of [...collections, implicitCollection(this.host.mspId)])
        this.declared.set(privateNamespace(name, each), [])
      this.declared.set(name, [])
      // A store indexes all values, so that any query can use the index. `applyNamedIndex` applies the filter.
      for (const { collection, partialFilter: _, ...index } of indexes) {
        const namespace = collection === undefined ? name : privateNamespace(name, collection)
        // The peer holds no values of a collection that is undefined or belongs to another organization.
        this.declared.get(namespace)?.push(index)
      }
    }
  }

  private async build(): Promise<void> {
    for (const [namespace, indexes] of this.declared) {
      const definitions = [...indexes]
      const text = JSON.stringify(definitions)
      if (this.isStopped || this.state.setIndexes === undefined || this.built.get(namespace) === text) continue
      this.built.delete(namespace)
      const details = { namespace, indexes: definitions.map(({ name }) => name) }
      if (indexes.length > 0) this.logger.info(details, 'building indexes')
      await this.state.setIndexes(namespace, definitions)
      this.built.set(namespace, text)
      if (indexes.length > 0) this.logger.info(details, 'indexes are ready')
    }
  }
}
