// Reads the data folder of one of Fabric's nodes. The layouts are those of common/ledger/blkstorage, core/ledger/pvtdatastorage and
// core/transientstore in Fabric 2 and 3.

import { constants, existsSync } from 'node:fs'
import { chmod, copyFile, mkdtemp, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { Block } from '@heddle/api/ledger'
import {
  CollectionPvtReadWriteSet,
  decoded,
  embed,
  message,
  repeated,
  sha256Hex,
  TxPvtReadWriteSet,
  uint64,
} from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import type { BlockWriteSet } from '@heddle/core'
import { type LedgerSource, listFolder, openLedgerFolder } from '@heddle/sdk/host'
import { ClassicLevel } from 'classic-level'
import { writeSetsIn } from '../bridge/fabric-node.ts'
import { lengthDelimited } from '../services/length-delimited.ts'
import { badSource } from './fabric-settings.ts'

const TransientSets = message('transientstore.TxPvtReadWriteSetWithConfigInfo', { sets: embed(2, TxPvtReadWriteSet) })
/** The block store's record of its end is a plain sequence of varints, as the content of a packed field is. */
const Varints = message('heddle.Varints', { values: repeated(uint64(1)) })

/** A LevelDB of Fabric, in which each key starts with a channel's name. Opening one changes it, so this opens a copy. */
export class FabricStore implements AsyncDisposable {
  private constructor(private readonly db: ClassicLevel<Buffer, Buffer>) {}

  /**
   * @param scratch the folder for the copy, which the caller removes
   * @throws AdoptionError ADOPT_BAD_SOURCE
   */
  static async open(folder: string, scratch: string): Promise<FabricStore> {
    const copy = await mkdtemp(join(scratch, 'store-'))
    try {
      // Links would not do: LevelDB overwrites a table that a killed node has left unfinished.
      for (const name of await listFolder(folder))
        if (/^(CURRENT|MANIFEST-\d+|\d+\.(log|ldb|sst))$/.test(name)) {
          await copyFile(join(folder, name), join(copy, name), constants.COPYFILE_FICLONE)
          await chmod(join(copy, name), 0o600)
        }
      const db = new ClassicLevel<Buffer, Buffer>(copy, {
        keyEncoding: 'buffer',
        valueEncoding: 'buffer',
        createIfMissing: false,
      })
      await db.open()
      return new FabricStore(db)
    } catch (cause) {
      throw badSource(`${folder} cannot be read: ${messageOf((cause as Error).cause ?? cause)}`, cause)
    }
  }

  /** Yields the rest of each key with a prefix, and its value. */
  async *entries(channel: string, prefix: Uint8Array): AsyncGenerator<readonly [Buffer, Buffer]> {
    const gte = Buffer.concat([Buffer.from(`${channel}\0`), prefix])
    for await (const [key, value] of this.db.iterator({ gte, lt: Buffer.concat([gte, Buffer.of(0xff)]) }))
      yield [key.subarray(gte.length), value]
  }

  /** Yields the channels that have keys. */
  async *channels(): AsyncGenerator<string> {
    // The store's own keys start with an underscore.
    const keys = this.db.keys({ gte: Buffer.from('a') })
    for await (const key of keys) {
      const channel = key.toString('utf8', 0, key.indexOf(0))
      yield channel
      if (channel !== '') keys.seek(Buffer.from(`${channel}\u0001`))
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.db.close()
  }
}

/** Returns the names of a node's channels. */
export async function channelsIn(blocks: string): Promise<string[]> {
  const names = await listFolder(join(blocks, 'chains')).catch(() => [])
  if (names.length === 0) throw badSource(`${blocks} has no ledger; a node without channels needs no import`)
  return names
}

/** Returns the number of blocks that the node had written completely, according to its index. */
export async function recordedHeight(index: FabricStore, channel: string): Promise<number> {
  for await (const [, value] of index.entries(channel, Buffer.from('blkMgrInfo'))) {
    const [, , last = 0, isEmpty] = Varints.decode(lengthDelimited(1, value)).values
    return isEmpty === 1 ? 0 : Number(last) + 1
  }
  return 0
}

/** @param height the recorded height. A block after it that ends early was being written when the node was killed. */
export function ledgerSource(
  blocks: string,
  channel: string,
  height: number,
  stores: Readonly<Record<'committed' | 'transient', FabricStore | undefined>>,
): LedgerSource {
  const folder = join(blocks, 'chains', channel)
  return {
    channel,
    async *blocks(from) {
      let [next, why] = [from, 'the files end before it']
      for await (const { bytes: block, problem } of await openLedgerFolder(folder, from)) {
        why = problem ?? why
        if (block === undefined) break
        yield Block.decode(block)
        next++
      }
      if (next < height) throw badSource(`block ${next} of ${height} in ${folder} cannot be read: ${why}`)
    },
    async privateSets(block) {
      const sets: BlockWriteSet[] = []
      // After the block's number come that of the transaction, the chaincode, a zero and the collection.
      for await (const [key, value] of stores.committed?.entries(channel, Buffer.concat([Buffer.of(2), orderedNumber(block)])) ??
        []) {
        const [namespace = '', collection = ''] = key.toString('utf8', 1 + key[0]!).split('\0')
        sets.push({
          txNumber: numberAt(key, 0),
          namespace,
          collection,
          rwset: CollectionPvtReadWriteSet.decode(value).rwset,
        })
      }
      return sets
    },
    async *transientSets() {
      // The key has the transaction's ID, a zero, a UUID, a zero and the height of the simulation.
      for await (const [key, value] of stores.transient?.entries(channel, Buffer.from('P\0')) ?? [])
        for (const set of writeSetsIn(decoded(() => TransientSets.decode(value.subarray(1)))?.sets))
          yield {
            ...set,
            txId: key.toString('utf8', 0, key.indexOf(0)),
            height: numberAt(key, key.indexOf(0, key.indexOf(0) + 1) + 1),
          }
    },
  }
}

/** Encodes a number as its length in bytes, followed by those bytes in big-endian order. */
function orderedNumber(value: number): Buffer {
  const digits: number[] = []
  for (let rest = value; rest > 0; rest = Math.floor(rest / 256)) digits.unshift(rest % 256)
  return Buffer.of(digits.length, ...digits)
}

function numberAt(key: Buffer, offset: number): number {
  return key.subarray(offset + 1, offset + 1 + key[offset]!).reduce((value, digit) => value * 256 + digit, 0)
}

/** Yields the chaincode packages that are installed on a peer. */
export async function* packagesIn(data: string): AsyncGenerator<Uint8Array> {
  const folder = join(data, 'lifecycle', 'chaincodes')
  for (const name of existsSync(folder) ? await listFolder(folder) : []) {
    const hash = /\.([0-9a-f]{64})\.tar\.gz$/.exec(name)?.[1]
    if (hash === undefined) continue
    const content = await readFile(join(folder, name))
    if (sha256Hex(content) !== hash) throw badSource(`the package ${join(folder, name)} does not have the hash in its name`)
    yield content
  }
}

/** Returns whether a process holds the lock of a node's block index. Only Linux shows that, since Node cannot take Go's kind of lock. */
export async function isLocked(blocks: string): Promise<boolean> {
  const [lock, held] = await Promise.all([
    stat(join(blocks, 'index', 'LOCK'), { bigint: true }),
    readFile('/proc/locks', 'utf8'),
  ]).catch(() => [])
  return lock !== undefined && new RegExp(`FLOCK .*:${lock.ino} `).test(held!)
}

/** Returns a sentence if a node that was imported at a height runs again or has made further blocks. Its folder may be gone. */
export async function continuedSince(blocks: string, channel: string, height: number): Promise<string | undefined> {
  const folder = join(blocks, 'chains', channel)
  if (!existsSync(folder)) return undefined
  if (await isLocked(blocks)) return `Fabric's node in ${blocks} is running; stop it, and import it again`
  for await (const { bytes: block } of await openLedgerFolder(folder, height))
    if (block !== undefined)
      return `Fabric's node in ${blocks} has more than the ${height} imported blocks of ${channel}; import it again`
  return undefined
}
