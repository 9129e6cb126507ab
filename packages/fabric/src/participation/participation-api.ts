import type { IncomingMessage } from 'node:http'
import { HeddleError } from '@heddle/api'
import { Block, EnvelopeView } from '@heddle/api/ledger'
import { ChannelHeader, HeaderType, Payload } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import type { Orderer } from '@heddle/sdk'
import { fileOf } from './form.ts'
import { HttpError, type HttpResponse } from './http-response.ts'

const CHANNELS = '/participation/v1/channels'
/** Fabric's rule for channel names (common/configtx/validator.go). */
const NAME = /^[a-z][a-z0-9.-]{0,248}$/
const ALLOW_ON_LIST = { Allow: 'GET, POST, PUT' }
const ALLOW_ON_CHANNEL = { Allow: 'GET, DELETE' }
const NO_STORE = { 'Cache-Control': 'no-store' }

/**
 * Handles a request to Fabric's channel participation API (orderer/common/channelparticipation), which lists, joins and
 * removes an orderer's channels.
 *
 * @throws HttpError for a rejected request; any other error is a server bug
 */
export async function participation(orderer: Orderer, request: IncomingMessage): Promise<HttpResponse> {
  const path = (request.url ?? '').split('?', 1)[0]!
  const method = request.method ?? ''
  if (path === '/participation/v1/' && method === 'GET') return { status: 302, headers: { Location: CHANNELS } }
  if (path !== CHANNELS && !path.startsWith(`${CHANNELS}/`)) throw new HttpError(404, `no such path: ${path.slice(0, 200)}`)
  const [channel, blocks, block, ...rest] = path
    .slice(CHANNELS.length + 1)
    .split('/')
    .map(decoded)
  if (rest.length > 0 || (blocks !== undefined && (blocks !== 'blocks' || block === undefined)))
    throw new HttpError(404, `no such path: ${path.slice(0, 200)}`)
  if (path === CHANNELS) {
    if (method === 'GET') return acceptable(request, () => list(orderer))
    if (method === 'POST') return acceptable(request, () => join(orderer, request))
    if (method === 'PUT') return acceptable(request, () => update(orderer, request))
    throw new HttpError(405, `invalid request method: ${method}`, ALLOW_ON_LIST)
  }
  const isBlock = block !== undefined
  if (method !== 'GET' && (isBlock || method !== 'DELETE'))
    throw new HttpError(405, `invalid request method: ${method}`, isBlock ? { Allow: 'GET' } : ALLOW_ON_CHANNEL)
  const name = checkedName(channel!)
  if (isBlock) return fetchBlock(orderer, name, block)
  return acceptable(request, () => (method === 'GET' ? info(orderer, name) : remove(orderer, name)))
}

function list(orderer: Orderer): HttpResponse {
  const channels = orderer.channels.map((name) => ({ name, url: `${CHANNELS}/${name}` }))
  return { status: 200, headers: NO_STORE, body: { systemChannel: null, channels: channels.length === 0 ? null : channels } }
}

function info(orderer: Orderer, name: string): HttpResponse {
  return { status: 200, headers: NO_STORE, body: channelInfo(orderer, name) }
}

async function join(orderer: Orderer, request: IncomingMessage): Promise<HttpResponse> {
  const bytes = await fileOf(request, 'config-block')
  const block = orBadRequest('invalid join block', () => configBlockOf(bytes))
  const name = block.envelope(0).channelId
  try {
    await orderer.join(block)
  } catch (error) {
    if (codeOf(error) === 'NETWORK_CHANNEL_KNOWN' && orderer.channels.includes(name))
      throw new HttpError(405, 'cannot join: channel already exists', ALLOW_ON_CHANNEL)
    throw toHttpError('cannot join', error)
  }
  return created(orderer, name)
}

async function update(orderer: Orderer, request: IncomingMessage): Promise<HttpResponse> {
  const bytes = await fileOf(request, 'config-update-envelope')
  const view = orBadRequest('invalid config update envelope', () => {
    const envelope = new EnvelopeView(bytes)
    const { type, channelId } = ChannelHeader.decode(Payload.decode(envelope.payload).header!.channelHeader)
    if (type !== HeaderType.CONFIG_UPDATE) throw new Error('bad type')
    if (channelId === '') throw new Error('empty channel id')
    return envelope
  })
  const name = checkedName(view.channelId)
  if (!orderer.api.channels.includes(name)) throw new HttpError(405, 'cannot update: channel does not exist')
  try {
    await orderer.api.broadcast(name, view)
  } catch (error) {
    throw toHttpError('cannot update', error)
  }
  return created(orderer, name)
}

async function remove(orderer: Orderer, name: string): Promise<HttpResponse> {
  try {
    await orderer.leave(name)
  } catch (error) {
    if (codeOf(error) === 'NODE_UNKNOWN_CHANNEL') throw new HttpError(404, 'cannot remove: channel does not exist')
    throw toHttpError('cannot remove', error)
  }
  return { status: 204 }
}

async function fetchBlock({ api }: Orderer, name: string, at: string): Promise<HttpResponse> {
  const isNamed = at === 'newest' || at === 'oldest' || at === 'config'
  if (!isNamed && !/^[0-9]{1,15}$/.test(at)) throw new HttpError(400, `invalid block ID: '${at.slice(0, 100)}'`)
  if (!api.channels.includes(name)) throw new HttpError(404, 'channel does not exist')
  const block = await api.block(name, isNamed ? at : Number(at))
  if (block === undefined) throw new HttpError(404, `block ${at} does not exist`)
  return { status: 200, headers: { ...NO_STORE, 'Content-Type': 'application/octet-stream' }, body: block.encode() }
}

function created(orderer: Orderer, name: string): HttpResponse {
  const body = channelInfo(orderer, name)
  return { status: 201, headers: { Location: body.url }, body }
}

function channelInfo(orderer: Orderer, name: string) {
  try {
    const { consensusRelation, status, height } = orderer.participation(name)
    return { name, url: `${CHANNELS}/${name}`, consensusRelation, status, height }
  } catch (error) {
    if (codeOf(error) === 'NODE_UNKNOWN_CHANNEL') throw new HttpError(404, 'channel does not exist')
    throw error
  }
}

/** Decodes a config block and checks its structure. The orderer validates the contents. */
function configBlockOf(bytes: Uint8Array): Block {
  const block = Block.decode(bytes)
  if (block.data.length !== 1 || block.envelope(0).type !== HeaderType.CONFIG) throw new Error('block is not a config block')
  if (!block.hasDataHash()) throw new Error('invalid block: Header.DataHash is different from Hash(block.Data)')
  return block
}

function acceptable(
  request: IncomingMessage,
  answer: () => HttpResponse | Promise<HttpResponse>,
): HttpResponse | Promise<HttpResponse> {
  const { accept } = request.headers
  if (accept === undefined || accept === '' || /application\/json|application\/\*|\*\/\*/.test(accept)) return answer()
  request.resume()
  throw new HttpError(406, 'response Content-Type is application/json only')
}

function checkedName(name: string): string {
  if (NAME.test(name)) return name
  throw new HttpError(400, `invalid channel ID: '${name.slice(0, 100)}' contains illegal characters, or is too long or empty`)
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    throw new HttpError(400, 'invalid channel ID: malformed percent-encoding')
  }
}

function orBadRequest<T>(what: string, task: () => T): T {
  try {
    return task()
  } catch (error) {
    throw new HttpError(400, `${what}: ${(error as Error).message}`)
  }
}

function codeOf(error: unknown): string | undefined {
  return error instanceof HeddleError ? error.code : undefined
}

/** Maps a HeddleError to 400, or to 503 if the node is stopped. Other errors are rethrown and never shown to the client. */
function toHttpError(what: string, error: unknown): HttpError {
  if (!(error instanceof HeddleError)) throw error
  const status = error.code === 'NODE_STOPPED' ? 503 : 400
  return new HttpError(status, `${what}: ${messageOf(error)} (${error.code})`)
}
