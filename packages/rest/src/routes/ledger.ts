import { PrunedError } from '@heddle/api/block-store'
import type { InspectedLedger, TransactionSummary } from '@heddle/sdk/inspect'
import type { FastifyInstance } from 'fastify'
import type { CallerOf } from '../caller.ts'
import { found } from '../errors.ts'
import { MAX_PAGE_BLOCKS, MAX_PAGE_TRANSACTIONS } from '../limits.ts'
import {
  BLOCK_SUMMARY,
  BLOCK_VIEW,
  CHAINCODE,
  CHAINCODE_VIEW,
  CHANNEL,
  CHANNEL_VIEW,
  count,
  DEFINITION_VIEW,
  list,
  route,
  strict,
  TRANSACTION,
  TRANSACTION_PAGE,
  TRANSACTION_VIEW,
  text,
} from '../schemas.ts'

/** A channel as one peer has it. */
export interface ChannelView {
  readonly name: string
  readonly height: number
  /** The first block that the peer stores. It is above 0 after pruning, or after joining from a snapshot. */
  readonly firstBlock: number
  readonly consensus: string
  /** MSP IDs. */
  readonly organizations: readonly string[]
  readonly ordererOrganizations: readonly string[]
}

/** A page of transactions, newest first. */
export interface TransactionPageView {
  readonly transactions: readonly TransactionSummary[]
  readonly bookmark: string | undefined
}

interface InChannel {
  readonly channel: string
}

/** Channels, blocks and transactions. Each route has the ACL of the corresponding function of `qscc`. */
export function ledgerRoutes(app: FastifyInstance, callerOf: CallerOf): void {
  app.get(
    '/channels',
    route('listChannels', 'List the channels that the caller may read', {}, list(CHANNEL_VIEW)),
    async (request) => {
      const caller = callerOf(request)
      return caller.channels().map((channel) => channelView(caller.inspect(channel, 'qscc/GetChainInfo').ledger))
    },
  )

  app.get<{ Params: InChannel }>(
    '/channels/:channel',
    route('getChannel', 'Get a channel', CHANNEL, CHANNEL_VIEW),
    async (request) => channelView(callerOf(request).inspect(request.params.channel, 'qscc/GetChainInfo').ledger),
  )

  app.get<{ Params: InChannel }>(
    '/channels/:channel/chaincodes',
    route('listChaincodes', 'List the chaincodes', CHANNEL, list(CHAINCODE_VIEW)),
    async (request) => callerOf(request).inspect(request.params.channel, 'qscc/GetBlockByNumber').chaincodes(),
  )

  app.get<{ Params: InChannel & { chaincode: string } }>(
    '/channels/:channel/chaincodes/:chaincode',
    route('getChaincode', 'Get the definition of a chaincode, with its policies and collections', CHAINCODE, DEFINITION_VIEW),
    async (request) => {
      const { channel, chaincode } = request.params
      return found(
        await callerOf(request).inspect(channel, 'qscc/GetBlockByNumber').chaincode(chaincode),
        `chaincode ${chaincode}`,
      )
    },
  )

  app.get<{ Params: InChannel; Querystring: { before?: number; limit: number } }>(
    '/channels/:channel/blocks',
    route('listBlocks', 'List blocks, newest first', CHANNEL, list(BLOCK_SUMMARY), {
      querystring: strict({
        before: count('Start below this block number. Default: the height.'),
        limit: count('The number of blocks.', { minimum: 1, maximum: MAX_PAGE_BLOCKS, default: 20 }),
      }),
    }),
    async (request) => {
      const { before = Number.POSITIVE_INFINITY, limit } = request.query
      return callerOf(request).inspect(request.params.channel, 'qscc/GetBlockByNumber').blocks(before, limit)
    },
  )

  app.get<{ Params: InChannel & { block: string }; Querystring: { offset: number } }>(
    '/channels/:channel/blocks/:block',
    route(
      'getBlock',
      'Get a block',
      { ...CHANNEL, block: text('The number, or the hash in hex.', { pattern: '^([0-9]{1,15}|[0-9a-fA-F]{64})$' }) },
      BLOCK_VIEW,
      {
        querystring: strict({ offset: count('The first transaction to list. A page has 100.', { default: 0 }) }),
      },
    ),
    async (request) => {
      const { channel, block } = request.params
      const isHash = block.length === 64
      const inspector = callerOf(request).inspect(channel, isHash ? 'qscc/GetBlockByHash' : 'qscc/GetBlockByNumber')
      const { first = 0 } = inspector.ledger
      const view = await inspector.block(isHash ? Buffer.from(block, 'hex') : Number(block), request.query.offset)
      if (view === undefined && !isHash && Number(block) < first) throw PrunedError.of(`block ${block}`, first)
      return found(view, `block ${block}`)
    },
  )

  app.get<{ Params: InChannel & { block: number; index: number } }>(
    '/channels/:channel/blocks/:block/transactions/:index',
    route(
      'getTransactionByPosition',
      'Get a transaction by position',
      { ...CHANNEL, block: count('The block number.'), index: count('From 0.') },
      TRANSACTION_VIEW,
    ),
    async (request) => {
      const caller = callerOf(request)
      const { channel, block: blockNumber, index: txNumber } = request.params
      const view = await caller
        .inspect(channel, 'qscc/GetBlockByNumber')
        .transaction({ blockNumber, txNumber }, (chaincode, name) => caller.mayReadCollection(channel, chaincode, name))
      return found(view, `transaction ${txNumber} of block ${blockNumber}`)
    },
  )

  app.get<{ Params: InChannel; Querystring: { bookmark?: string; limit: number } }>(
    '/channels/:channel/transactions',
    route('listTransactions', 'List transactions, newest first', CHANNEL, TRANSACTION_PAGE, {
      querystring: strict({
        bookmark: text('From the previous page.', { pattern: '^[0-9]{1,15}-[0-9]{1,15}$' }),
        limit: count('The most transactions to list.', { minimum: 1, maximum: MAX_PAGE_TRANSACTIONS, default: 20 }),
      }),
    }),
    async (request): Promise<TransactionPageView> => {
      const at = request.query.bookmark?.split('-').map(Number)
      const { transactions, next } = await callerOf(request)
        .inspect(request.params.channel, 'qscc/GetBlockByNumber')
        .transactions(at && { blockNumber: at[0]!, txNumber: at[1]! }, request.query.limit)
      return { transactions, bookmark: next && `${next.blockNumber}-${next.txNumber}` }
    },
  )

  app.get<{ Params: InChannel & { id: string } }>(
    '/channels/:channel/transactions/:id',
    route('getTransaction', 'Get a transaction, with the reason if it is invalid', TRANSACTION, TRANSACTION_VIEW),
    async (request) => {
      const caller = callerOf(request)
      const { channel, id } = request.params
      const view = await caller
        .inspect(channel, 'qscc/GetTransactionByID')
        .transaction(id, (chaincode, name) => caller.mayReadCollection(channel, chaincode, name))
      return found(view, `transaction ${id}`)
    },
  )
}

function channelView({ height, first = 0, config }: InspectedLedger): ChannelView {
  const { application, orderer } = config.organizations
  return {
    name: config.channel,
    height,
    firstBlock: first,
    consensus: config.ordering.consensusType,
    organizations: application.map(({ mspId }) => mspId),
    ordererOrganizations: orderer.map(({ mspId }) => mspId),
  }
}
