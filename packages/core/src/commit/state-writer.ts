import type { StateDB } from '@heddle/api'
import type { Block } from '@heddle/api/ledger'
import type { Height, StateWrite } from '@heddle/api/state-db'
import type { PrivateLedger } from '../private-data/private-ledger.ts'
import type { UpdateBatch } from '../validate/update-batch.ts'
import { collectionHistoryWrites, touchesDefinitions } from './collection-history.ts'
import { PrivateExpiry } from './private-expiry.ts'

/** The state namespace for bookkeeping. The U+0000 excludes it from chaincode access, the commit hash and the content hash. */
const BOOKKEEPING_NAMESPACE = '\u0000state'
const LAST_BLOCK = 'block'

/** Writes the updates of blocks to a state database in order, as one atomic batch for each block with its save point. */
export class StateWriter {
  private readonly state: StateDB
  private readonly expiry: PrivateExpiry
  private readonly privateData: PrivateLedger | undefined

  /** @param privateData without it, the state has only the hashes of private data */
  constructor(state: StateDB, privateData?: PrivateLedger) {
    this.state = state
    this.privateData = privateData
    this.expiry = new PrivateExpiry(state)
  }

  /** Call it once, after the state database is open. */
  async open(): Promise<void> {
    await this.expiry.open()
  }

  /** Whether this is the last block that was committed to the state. A state that records no block hash matches any block. */
  async endsWith(block: Block): Promise<boolean> {
    const hash = await this.lastHash()
    return hash === undefined || Buffer.compare(hash, block.hash()) === 0
  }

  /** Returns the header hash of the last block that was committed to the state, if the state records it. */
  async lastHash(): Promise<Uint8Array | undefined> {
    return (await this.state.get(BOOKKEEPING_NAMESPACE, LAST_BLOCK))?.value
  }

  async commit(block: Block, updates: UpdateBatch): Promise<void> {
    const writes = updates.writes()
    const expiry = this.expiry.writes(block.number, updates)
    if (expiry !== undefined) for (const write of await expiry) writes.push(write)
    if (touchesDefinitions(updates)) writes.push(...(await collectionHistoryWrites(this.state, block.number, updates)))
    const derived = this.privateData?.stateWrites(block, writes)
    if (derived !== undefined) for (const write of await derived) writes.push(write)
    const version = savePointOf(block)
    writes.push(lastBlockWrite(block.hash(), version))
    await this.state.commit(writes, version)
  }

  /** Commits writes that belong to no block. Save points must ascend, so this one is past the last block's transactions. */
  async amend(writes: readonly StateWrite[]): Promise<void> {
    if (writes.length === 0) return
    const { blockNumber, txNumber } = (await this.state.savePoint())!
    await this.state.commit(writes, { blockNumber, txNumber: txNumber + 1 })
  }
}

/** Returns the write that ties a state to the header hash of its last block. */
export function lastBlockWrite(hash: Uint8Array, version: Height): StateWrite {
  return { namespace: BOOKKEEPING_NAMESPACE, key: LAST_BLOCK, value: hash, metadata: undefined, version }
}

/** Returns the height of a block's last transaction. */
function savePointOf(block: Block): Height {
  return { blockNumber: block.number, txNumber: Math.max(0, block.data.length - 1) }
}
