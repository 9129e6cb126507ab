import { HeddleError } from '@heddle/api'
import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { isLocalNamespace, privateNamespace } from '@heddle/api/ledger'
import type { Height, QueryStatistics, StateReader } from '@heddle/api/state-db'
import { messageOf } from '@heddle/api/utilities'
import type { EndorserChannel } from '../../../endorse/endorser-channel.ts'
import { historyPage, listState, queryState, type StatePage } from '../../../endorse/state-pages.ts'
import { failure, type SystemChaincode, type SystemInvocation, success } from '../../../endorse/system-chaincode.ts'
import { fieldKey, NAMESPACES } from '../../../lifecycle/state-layout.ts'
import { readCollection } from '../../../private-data/collections.ts'
import { completeView } from '../../../private-data/complete-reads.ts'

/** The system chaincode behind `heddle state`. Its functions `get`, `list`, `query`, `history` and `history-oldest-first` take a {@link StateRequest} as JSON. */
export const STATE_CHAINCODE = '_state'
const READS = new Set(['get', 'list', 'query', 'history', 'history-oldest-first'])

/** A request of a peer's administrator to read its state. */
export interface StateRequest {
  readonly channel: string
  readonly chaincode: string
  /** Reads the peer's private values of this collection instead of the public state. */
  readonly collection?: string | undefined
  /** The key for `get` and `history`, the prefix of keys for `list`, and the query for `query`. */
  readonly argument: string
  readonly limit?: number | undefined
  readonly bookmark?: string | undefined
}

/** An entry of the state, or a change of a key. */
export interface StateRecord {
  readonly key: string
  /** Base64. Absent for a deletion. */
  readonly value?: string | undefined
  /** The transaction that wrote an entry. */
  readonly version?: Height
  /** The transaction of a change, and the time that its client stated, in ISO 8601. */
  readonly transactionId?: string
  readonly timestamp?: string
}

/** The payload of the response to a {@link StateRequest}, as JSON. */
export interface StateResponse {
  readonly records: readonly StateRecord[]
  /** Absent after the last page. */
  readonly bookmark?: string | undefined
  readonly statistics?: QueryStatistics | undefined
  /** For a history, the first block that the peer has. */
  readonly firstBlock?: number | undefined
}

/** Shows the state to the administrators of the peer's organization, who can read its files anyway. No chaincode runs. */
export class StateChaincode implements SystemChaincode {
  readonly name = STATE_CHAINCODE
  readonly simulates = false
  private readonly channel: (name: string) => EndorserChannel | undefined

  constructor(channel: (name: string) => EndorserChannel | undefined) {
    this.channel = channel
  }

  async invoke({ args, creator, checkAccess }: SystemInvocation): Promise<ChaincodeResponse> {
    try {
      checkAccess('_state/Read')
      const read = Buffer.from(args[0] ?? []).toString()
      if (!READS.has(read)) throw badRequest(`there is no function ${read.slice(0, 100)}`)
      const request = requestOf(args[1])
      const channel = this.channel(request.channel)
      if (channel === undefined) throw badRequest(`this peer is not on channel ${request.channel.slice(0, 250)}`)
      const response = read.startsWith('history')
        ? await history(channel, request, read !== 'history')
        : await current(channel, read, request, creator.mspId)
      return success(Buffer.from(JSON.stringify(response)))
    } catch (error) {
      if (error instanceof HeddleError) return failure(500, `${messageOf(error)} (${error.code})`)
      throw error
    }
  }
}

async function current(channel: EndorserChannel, read: string, request: StateRequest, mspId: string): Promise<StateResponse> {
  const view = completeView(await channel.view())
  try {
    await checkMember(view, channel, request, mspId)
    const { entries, bookmark, statistics } = await pageOf(view, read, request)
    // An empty answer for a misspelled name would mislead.
    if (entries.length === 0 && !(await view.get(LIFECYCLE_NAMESPACE, fieldKey(NAMESPACES, request.chaincode, 'Sequence'))))
      throw new ChaincodeError('CHAINCODE_NOT_DEFINED', `channel ${channel.name} has no chaincode ${request.chaincode}`)
    const records = entries.map(({ key, value, version: { blockNumber, txNumber } }) => ({
      key,
      value: base64(value),
      version: { blockNumber, txNumber },
    }))
    return { records, bookmark, statistics }
  } finally {
    await view.release()
  }
}

/** A peer keeps the values of a collection from which its organization was removed, but does not serve them. */
async function checkMember(state: StateReader, channel: EndorserChannel, request: StateRequest, mspId: string): Promise<void> {
  const { chaincode, collection } = request
  if (collection === undefined) return
  const members = (await readCollection(state, chaincode, collection))?.members ?? []
  if (members.includes(mspId) && channel.config.membership.mspIds.includes(mspId)) return
  const message = `${mspId} is not a member of collection ${collection.slice(0, 250)} of chaincode ${chaincode.slice(0, 250)}`
  throw new ChaincodeError('PRIVATE_DATA_ACCESS_DENIED', message)
}

async function pageOf(
  state: StateReader,
  read: string,
  { chaincode, collection, argument, limit, bookmark }: StateRequest,
): Promise<StatePage> {
  const namespace = collection === undefined ? chaincode : privateNamespace(chaincode, collection)
  if (read === 'list') return listState(state, namespace, { limit, bookmark, prefix: argument })
  if (read === 'query') return queryState(state, namespace, argument, { limit, bookmark })
  const found = await state.get(namespace, argument)
  const entries =
    found === undefined ? [] : [{ key: argument, value: found.value, metadata: found.metadata, version: found.version }]
  return { entries, bookmark: undefined }
}

async function history(channel: EndorserChannel, request: StateRequest, oldestFirst: boolean): Promise<StateResponse> {
  const { chaincode, collection, argument: key } = request
  if (collection !== undefined) throw badRequest('private data has no history')
  if (channel.history === undefined) throw badRequest('this peer keeps no history')
  const { changes, bookmark } = await historyPage((options) => channel.history!(chaincode, key, options), {
    ...request,
    oldestFirst,
  })
  const records = changes.map(({ txId, value, isDelete, timestamp }) => ({
    key,
    value: isDelete ? undefined : base64(value),
    transactionId: txId,
    // A client can state a time beyond the range of Date.
    timestamp: new Date(timestamp.seconds * 1000 + timestamp.nanos / 1e6).toJSON() ?? '',
  }))
  // This reports a chaincode that does not exist.
  if (records.length === 0) await current(channel, 'get', request, '')
  return { records, bookmark, firstBlock: channel.blocks?.first }
}

function requestOf(bytes: Uint8Array | undefined): StateRequest {
  try {
    const request = JSON.parse(Buffer.from(bytes!).toString()) as StateRequest
    const { channel, chaincode, collection = '', argument, bookmark = '' } = request
    const areStrings = [channel, chaincode, collection, argument, bookmark].every((each) => typeof each === 'string')
    if (areStrings && !isLocalNamespace(chaincode)) return request
  } catch {
    // Reported below.
  }
  throw badRequest('expected one JSON argument with channel, chaincode and argument')
}

function badRequest(message: string): ChaincodeError {
  return new ChaincodeError('CHAINCODE_BAD_ARGUMENT', message)
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64')
}
