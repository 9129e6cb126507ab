import { PrunedError } from '@heddle/api/block-store'
import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { unlessRefused } from '@heddle/api/internal/model/errors'
import { type Block, EnvelopeView } from '@heddle/api/ledger'
import { BlockchainInfo, ProcessedTransaction } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { policyForResource } from '../../../channel/config/acls.ts'
import type { EndorserBlocks, EndorserChannel } from '../../../endorse/endorser-channel.ts'
import { EndorserError } from '../../../endorse/errors.ts'
import { failure, type SystemChaincode, type SystemInvocation, success } from '../../../endorse/system-chaincode.ts'

const NONE = new Uint8Array(0)
const NUMBER = /^\d{1,20}$/

/** Heddle's additions to Fabric's functions, which return JSON. Each has the ACL of one of Fabric's. */
const ADDITIONS: ReadonlyMap<string, string> = new Map([
  ['GetMissingPrivateData', 'GetChainInfo'],
  ['GetChannelNodes', 'GetChainInfo'],
  ['GetChannelStatus', 'GetChainInfo'],
  ['ExplainTransaction', 'GetTransactionByID'],
  ['TraceTransaction', 'GetTransactionByID'],
])

/** The functions that load no block. GetChainInfo loads the last one. */
const WITHOUT_BLOCK: ReadonlySet<string> = new Set(['GetMissingPrivateData', 'GetChannelNodes', 'GetChannelStatus'])

/** Returns the status of a channel as JSON data. */
export type StatusQuery = (channel: string, caller: Caller) => Promise<{ readonly nodes: object }>

/** The client's organization, and its clock in milliseconds since 1970. */
interface Caller {
  readonly mspId: string
  readonly time: number
  /** Returns whether the channel's policies let the client propose and submit transactions. */
  maySubmit(): boolean
}

type Query = (
  blocks: EndorserBlocks,
  argument: Uint8Array,
  channel: EndorserChannel,
  caller: Caller,
) => Promise<Uint8Array | undefined>

const QUERIES: ReadonlyMap<string, Query> = new Map<string, Query>([
  ['GetChainInfo', (blocks) => chainInfo(blocks)],
  ['GetBlockByNumber', async (blocks, number) => (await byNumber(blocks, number))?.encode()],
  ['GetBlockByHash', async (blocks, hash) => (await blocks.byHash(hash))?.encode()],
  ['GetBlockByTxID', async (blocks, txId) => (await byTransaction(blocks, txId))?.encode()],
  ['GetTransactionByID', (blocks, txId) => processedTransaction(blocks, txId)],
  ['GetMissingPrivateData', async (_blocks, _argument, channel) => json((await channel.missingPrivateData?.()) ?? [])],
  ['ExplainTransaction', async (_blocks, txId, channel) => json(await channel.explain?.(Buffer.from(txId).toString()))],
  [
    'TraceTransaction',
    async (_blocks, txId, { steps }, { mspId }) => json(await steps?.timeline(Buffer.from(txId).toString(), mspId)),
  ],
])

/** Fabric's `qscc`, which returns blocks and transactions to the readers of a channel. It uses no simulator. */
export class LedgerChaincode implements SystemChaincode {
  readonly name = 'qscc'
  readonly simulates = false
  private readonly channel: (name: string) => EndorserChannel | undefined
  private readonly queries: ReadonlyMap<string, Query>

  constructor(channel: (name: string) => EndorserChannel | undefined, status?: StatusQuery) {
    this.channel = channel
    this.queries = new Map(QUERIES)
      .set('GetChannelStatus', async (_blocks, _argument, { name }, caller) => json((await status?.(name, caller)) ?? {}))
      .set('GetChannelNodes', async (_blocks, _argument, { name }, caller) => json((await status?.(name, caller))?.nodes ?? []))
  }

  isBulkRead([name = NONE]: readonly Uint8Array[]): boolean {
    return !WITHOUT_BLOCK.has(Buffer.from(name).toString())
  }

  async invoke({ args, checkAccess, creator, proposal }: SystemInvocation): Promise<ChaincodeResponse> {
    if (args.length < 2) return failure(500, `Incorrect number of arguments, ${args.length}`)
    const name = Buffer.from(args[0]!).toString()
    const channelId = Buffer.from(args[1]!).toString()
    const query = this.queries.get(name)
    if (query === undefined) return failure(500, `Requested function ${name.slice(0, 100)} not found.`)
    const resource = ADDITIONS.get(name) ?? name
    if (resource !== 'GetChainInfo' && args.length < 3) return failure(500, `missing 3rd argument for ${name}`)
    const channel = this.channel(channelId)
    if (channel?.blocks === undefined) return failure(500, `Invalid chain ID, ${channelId.slice(0, 250)}`)
    try {
      // Check access on the queried channel, not the proposal's; Fabric's CLI names no channel in the proposal.
      checkAccess(`qscc/${resource}`, channelId)
    } catch (error) {
      if (!(error instanceof EndorserError)) throw error
      return failure(500, `access denied for [${name}][${channelId}]: [${messageOf(error)}]`)
    }
    const argument = args[2] ?? NONE
    const { seconds, nanos } = proposal.timestamp
    const found = await query(channel.blocks, argument, channel, {
      mspId: creator.mspId,
      time: seconds * 1000 + Math.floor(nanos / 1e6),
      maySubmit() {
        const { config } = channel
        const member = unlessRefused(() => config.membership.identity(proposal.creator))
        const paths = [policyForResource(config, 'peer/Propose') ?? '', '/Channel/Writers']
        return member !== undefined && paths.every((path) => config.policies.policy(path)?.evaluate([member]))
      },
    })
    if (found !== undefined) return success(found)
    const pruned = await prunedSubject(channel, name, argument)
    const hint = pruned === undefined ? '' : `: ${PrunedError.of(pruned, channel.blocks.first!).message}`
    return failure(500, missing(name, argument) + hint)
  }
}

/** Names what a failed lookup asked for, if that is or may be below the first stored block. */
async function prunedSubject(channel: EndorserChannel, name: string, argument: Uint8Array): Promise<string | undefined> {
  const first = channel.blocks?.first ?? 0
  const text = Buffer.from(argument).toString()
  if (first === 0) return undefined
  if (name === 'GetBlockByHash') return 'the block'
  if (name === 'GetBlockByNumber') return Number(text) < first ? `block ${text.slice(0, 20)}` : undefined
  return (await channel.hasTransaction(text)) ? 'the block of the transaction' : undefined
}

function json(value: object | undefined): Uint8Array | undefined {
  return value && Buffer.from(JSON.stringify(value))
}

/** Returns the message of Fabric's block store for a failed lookup. */
function missing(name: string, argument: Uint8Array): string {
  const text = Buffer.from(argument.subarray(0, 250)).toString()
  switch (name) {
    case 'GetBlockByNumber':
      return NUMBER.test(text)
        ? `Failed to get block number ${text}, error no such block number [${text}] in index`
        : `Failed to parse block number with error strconv.ParseUint: parsing "${text}": invalid syntax`
    case 'GetBlockByHash': {
      const hash = Buffer.from(argument.subarray(0, 250)).toString('hex')
      return `Failed to get block hash ${hash}, error no such block hash [${hash}] in index`
    }
    case 'GetBlockByTxID':
      return `Failed to get block for txID ${text}, error no such transaction ID [${text}] in index`
    default:
      return `Failed to get transaction with id ${text}, error no such transaction ID [${text}] in index`
  }
}

async function chainInfo(blocks: EndorserBlocks): Promise<Uint8Array> {
  const { height, base } = blocks
  const last = height > 0 ? await blocks.get(height - 1) : undefined
  return BlockchainInfo.encode({
    height,
    currentBlockHash: last?.hash() ?? Buffer.from(base?.blockHash ?? '', 'hex'),
    previousBlockHash: last?.header.previousHash ?? Buffer.from(base?.previousBlockHash ?? '', 'hex'),
    bootstrappingSnapshotInfo: base && { lastBlockInSnapshot: base.block },
  })
}

async function byNumber(blocks: EndorserBlocks, argument: Uint8Array): Promise<Block | undefined> {
  const text = Buffer.from(argument).toString()
  if (!NUMBER.test(text)) return undefined
  // Fabric treats the largest number as the newest block.
  const number = BigInt(text) === 2n ** 64n - 1n ? blocks.height - 1 : Number(text)
  return Number.isSafeInteger(number) && number < blocks.height ? blocks.get(number) : undefined
}

async function byTransaction(blocks: EndorserBlocks, txId: Uint8Array): Promise<Block | undefined> {
  const location = await blocks.transaction(Buffer.from(txId).toString())
  return location && blocks.get(location.blockNumber)
}

async function processedTransaction(blocks: EndorserBlocks, txId: Uint8Array): Promise<Uint8Array | undefined> {
  const location = await blocks.transaction(Buffer.from(txId).toString())
  const envelope = location && (await blocks.envelope(location))
  if (envelope === undefined) return undefined
  const { payload, signature } = new EnvelopeView(envelope)
  return ProcessedTransaction.encode({ transactionEnvelope: { payload, signature }, validationCode: location!.code })
}
