import { PrunedError } from '@heddle/api/block-store'
import { FIRST_READ_CHUNK_ENTRIES, MAX_READ_CHUNK_ENTRIES, READ_CHUNK_BYTES } from '@heddle/api/internal/endorsement/limits'
import { LIFECYCLE_NAMESPACE, splitPrivateNamespace } from '@heddle/api/internal/model/namespace'
import { compareUtf8 } from '@heddle/api/ledger'
import type { Height, KeyedValue, StateIterator, StateSnapshot, VersionedValue } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import { EndorserError } from '../errors.ts'
import { INITIALIZED } from '../transaction-context.ts'
import type { EarlierValues } from './earlier-values.ts'

/**
 * The public state after a block: the present one, with earlier values in place of those that have changed since. The chaincodes'
 * definitions are those of the present, because a peer runs only the code that its organization approves now.
 */
export class PastView implements StateSnapshot {
  readonly height: Height
  /** Why a read has failed. The evaluation must then fail, even if its chaincode has caught the error and answered with the rest. */
  refusal: Error | undefined

  /** @param canListKeys whether the history index has `keys` */
  constructor(
    private readonly present: StateSnapshot,
    private readonly earlier: EarlierValues,
    private readonly canListKeys: boolean,
  ) {
    this.height = { blockNumber: earlier.block, txNumber: Number.MAX_SAFE_INTEGER }
  }

  async get(namespace: string, key: string): Promise<VersionedValue | undefined> {
    const isOfPresent = this.checkPublic(namespace) === LIFECYCLE_NAMESPACE || key === INITIALIZED
    const current = await this.present.get(namespace, key)
    return isOfPresent ? current : this.valueOf(namespace, key, current)
  }

  getMany(namespace: string, keys: readonly string[]): Promise<(VersionedValue | undefined)[]> {
    return Promise.all(keys.map((key) => this.get(namespace, key)))
  }

  range(namespace: string, start: string, end: string): StateIterator {
    this.checkPublic(namespace)
    if (!this.canListKeys) throw this.refuse('ranges', "this peer's history store cannot list keys")
    const entries = this.entries(namespace, start, end)
    let failure: { readonly error: unknown } | undefined
    return {
      async next(count) {
        const page: KeyedValue[] = []
        while (page.length < count) {
          const { done, value } = await entries.next().catch((error) => {
            failure ??= { error }
            throw error
          })
          // A generator that has thrown looks exhausted afterward.
          if (failure !== undefined) throw failure.error
          if (done) break
          page.push(value)
        }
        return page
      },
      close: async () => void (await entries.return()),
    }
  }

  query(): never {
    throw this.refuse('rich queries', 'the database has only the present; read a range or an index')
  }

  /** Checks that the metadata which `get` returns for a key is the key's. */
  async checkMetadata(namespace: string, key: string): Promise<void> {
    const current = await this.present.get(namespace, key)
    if (!this.isUnchanged(current) && (await this.valueOf(namespace, key, current)) !== undefined)
      throw this.refuse('the policy of a key that has changed since', 'the history does not record policies')
  }

  /** Returns the error for something that has no past. */
  refuse(what: string, why: string): Error {
    const { block } = this.earlier
    const error = unsupported(what, block, why)
    this.refusal ??= error
    return error
  }

  release(): Awaitable<void> {
    this.earlier.close()
    return this.present.release()
  }

  /** Returns the chaincode of a namespace. Only the lifecycle, which the peer itself reads, may have a private one. */
  private checkPublic(namespace: string): string {
    const chaincode = splitPrivateNamespace(namespace)?.chaincode ?? namespace.split('\0', 1)[0]!
    if (chaincode === namespace || chaincode === LIFECYCLE_NAMESPACE) return chaincode
    throw this.refuse('private data', 'it has no history')
  }

  private isUnchanged(current: VersionedValue | undefined): boolean {
    return current !== undefined && current.version.blockNumber <= this.earlier.block
  }

  private async valueOf(namespace: string, key: string, current: VersionedValue | undefined) {
    if (this.isUnchanged(current)) return current
    await this.earlier.spend(current?.value.length ?? 0)
    return this.earlier.get(namespace, key, current).catch((error) => this.fail(error))
  }

  private fail(error: unknown): never {
    if (error instanceof PrunedError) this.refusal ??= error
    throw error
  }

  /** Merges the keys of the present with those that have been deleted since the block. */
  private async *entries(namespace: string, start: string, end: string): AsyncGenerator<KeyedValue, void> {
    const present = this.present.range(namespace, start, end)
    const indexed = this.earlier.keys(namespace, start, end)
    try {
      let page: KeyedValue[] = []
      let size = FIRST_READ_CHUNK_ENTRIES
      for (let listed = await indexed.next(); ; ) {
        if (page.length === 0 && size > 0) {
          page = (await present.next(size)).toReversed()
          size = nextSize(page)
        }
        const isExhausted = page.length === 0
        if (isExhausted && listed.done) return
        const order = listed.done ? 1 : isExhausted ? -1 : compareUtf8(listed.value.key, page.at(-1)!.key)
        const current = order < 0 ? undefined : page.pop()!
        const key = current?.key ?? listed.value!.key
        const mayHaveExisted = current !== undefined || listed.value!.lastBlock > this.earlier.block
        const found = mayHaveExisted ? await this.valueOf(namespace, key, current) : undefined
        if (found !== undefined) yield { ...found, key }
        if (order <= 0) listed = await indexed.next()
      }
    } catch (error) {
      this.fail(error)
    } finally {
      await present.close()
    }
  }
}

/** Returns how many entries to read after a page, judging by its largest value, or 0 after the end. */
function nextSize(page: readonly KeyedValue[]): number {
  const largest = Math.max(1, ...page.map(({ value }) => value.length))
  return Math.min(2 * page.length, Math.ceil(READ_CHUNK_BYTES / largest), MAX_READ_CHUNK_ENTRIES)
}

export function unsupported(what: string, block: number, why: string): EndorserError {
  return new EndorserError('ENDORSER_PAST_UNSUPPORTED', `${what} cannot be read as of block ${block}: ${why}`, { block })
}
