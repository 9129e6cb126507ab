// The process of the campaign's nodes. LevelDB may abort it at a damaged table, so the search does not share it.

import { createHash, randomBytes } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { flushCompileCache } from 'node:module'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { HeddleError } from '@heddle/api'
import type { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { backUpNode } from '@heddle/sdk/admin'
import { ABSENT, type BlockSummary, type Observation, PRUNED, type Question, type Write } from './campaign-model.ts'
import { Records } from './records.fixture.ts'

const records = new Records(process.argv[2]!, JSON.parse(process.argv[3]!))
const proposals = new Map<string, ReturnType<ReturnType<Records['contract']>['newProposal']>>()

function summaryOf(block: Block): BlockSummary {
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  const hash = createHash('sha256')
  for (const part of [block.hash(), ...block.data, flags, block.metadataAt(BlockMetadataIndex.COMMIT_HASH)]) hash.update(part)
  return { digest: hash.digest('hex'), transactions: Array.from(flags, (code, i) => ({ id: block.envelope(i).txId, code })) }
}

async function answer(name: string, question: Question): Promise<string> {
  const peer = records.network.peer(name)
  if (question[0] === 'block') {
    const block = await peer.block('main', question[1])
    return block === undefined ? ABSENT : summaryOf(block).digest
  }
  if (question[0] !== 'transaction') return records.ask(peer.organization, ...(question as readonly [string, string]))
  const ledger = peer.host.channels.get('main')!
  const isKnown = await ledger.hasTransaction(question[1])
  const at = await ledger.transaction(question[1])
  return at === undefined ? (isKnown ? PRUNED : ABSENT) : `${at.blockNumber}:${at.code}`
}

const commands = {
  // The process is started many times, and ends by a signal.
  open: () => records.start().then(flushCompileCache),
  close: () => records.network.stop(),
  start: (name: string) => records.node(name).start(),
  stop: (name: string) => records.node(name).stop(),
  status: (name: string) => records.node(name).status(),
  scrub: (name: string) => records.node(name).scrub('main'),
  missing: (name: string) => records.network.peer(name).missingPrivateData('main'),

  /** Returns the path of the archive, which replaces the one before. */
  async backUp(name: string): Promise<string> {
    const archive = join(records.folder, 'backup.tar')
    await rm(archive, { force: true })
    await backUpNode(records.network.config, name, archive)
    return archive
  },

  /** No question reads this key. */
  async addBallast(mebibytes: number): Promise<void> {
    // A value is in the proposal and in the write set.
    for (let i = 0; i < mebibytes; i++) await records.contract().submit('put', '~', randomBytes(1 << 18).toString('hex'))
  },

  /** Stops a peer in the middle of a pass, which leaves its second state behind. */
  async interruptScrub(name: string): Promise<void> {
    const peer = records.network.peer(name)
    let isOver = false
    const end = () => (isOver = true)
    void peer.scrub('main').then(end, end)
    while (!isOver && peer.status().channels[0]?.scrub?.progress?.stage !== 'state') await setImmediate()
    // Only a store that is opened again has tables.
    await peer.stop()
    await peer.start()
    while (peer.status().channels[0]?.scrub?.progress?.stage === 'blocks') await setImmediate()
    await peer.stop()
  },

  /** Blocks the process in the middle of a pass, while its second state is open and has tables, until a file is removed. */
  async freezeInScrub(name: string, file: string): Promise<void> {
    const peer = records.network.peer(name)
    const progress = () => peer.status().channels[0]?.scrub?.progress
    const isBefore = (block: number) =>
      progress()?.stage === 'blocks' || (progress()?.stage === 'replay' && progress()!.block < block)
    const middle = peer.height('main') - 8
    let isOver = false
    const end = () => (isOver = true)
    void peer.scrub('main').then(end, end)
    while (!isOver && (progress() === undefined || isBefore(middle))) await setImmediate()
    await peer.stop()
    await peer.start()
    // The pass resumes a moment later, unless it had ended.
    for (const since = performance.now(); progress() === undefined && performance.now() - since < 1000; ) await setImmediate()
    while (isBefore(Number.POSITIVE_INFINITY)) await setImmediate()
    writeFileSync(file, '')
    while (existsSync(file)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5)
  },

  async prune(name: string): Promise<number> {
    const snapshots = records.network.peer(name).snapshots('main')
    return snapshots.prune((await snapshots.create()).block)
  },

  /** The search learns the ID before the transaction can commit, even if the process dies. */
  propose(organization: string, [name, key, value]: Write): string {
    const proposal = records.contract(organization).newProposal(name, {
      ...(name === 'hide'
        ? // Both peers then have the value before it is committed.
          { arguments: [key], transient: { value: Buffer.from(value) }, endorsingOrganizations: ['Org1MSP', 'Org2MSP'] }
        : { arguments: [key, value], endorsingOrganizations: [`${organization}MSP`] }),
    })
    proposals.set(proposal.getTransactionId(), proposal)
    return proposal.getTransactionId()
  },

  /** Returns what the client is told, in the form of the answer to `transaction`. */
  async commit(id: string): Promise<string | undefined> {
    const status = await (await (await proposals.get(id)?.endorse())?.submit())?.getStatus()
    return status && `${status.blockNumber}:${status.code}`
  },

  async ask(name: string, question: Question): Promise<Observation> {
    const peer = records.network.peer(name)
    const before = peer.height('main')
    // A restart in between may have cost the peer its last blocks.
    return { peer: name, question, answer: await answer(name, question), height: Math.min(before, peer.height('main')) }
  },

  async blocks(name: string, from: number): Promise<BlockSummary[]> {
    const blocks: BlockSummary[] = []
    for await (const block of records.network.peer(name).blocks('main', from)) blocks.push(summaryOf(block))
    return blocks
  },
}

export type Commands = typeof commands
export interface Reply {
  readonly id: number
  readonly result?: unknown
  /** It has a code only if it is one of Heddle's. */
  readonly error?: { readonly code: string | undefined; readonly message: string }
}

process.on('message', async ({ id, command, args }: { id: number; command: keyof Commands; args: unknown[] }) => {
  try {
    process.send!({ id, result: await Reflect.apply(commands[command], undefined, args) })
  } catch (error) {
    const code = error instanceof HeddleError ? error.code : undefined
    process.send!({ id, error: { code, message: code === undefined ? (error as Error).stack : (error as Error).message } })
  }
})
process.on('disconnect', () => process.exit())
