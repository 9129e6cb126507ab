import { isUtf8 } from 'node:buffer'
import { STATE_CHAINCODE, type StateRecord, type StateRequest, type StateResponse } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import { type ClientOptions, connectAsAdministrator } from '../network/client.ts'
import { type Output, printable, shownKey, table } from '../output.ts'

export interface StateOptions extends ClientOptions {
  readonly collection?: string
  readonly limit?: string
  readonly bookmark?: string
  readonly composite?: true
  readonly oldestFirst?: true
  readonly explain?: true
  readonly json?: true
}

type Read = Pick<StateRequest, 'chaincode' | 'argument'> & {
  readonly read: 'get' | 'list' | 'query' | 'history' | 'history-oldest-first'
}

/** Tables show this many characters of a value. */
const VALUE_CHARS = 200
const OK = 200

/**
 * Prints a value.
 *
 * @throws CommandError COMMAND_NO_KEY
 */
export async function get(chaincode: string, parts: readonly string[], options: StateOptions, output: Output): Promise<void> {
  const argument = keyOf(parts)
  for await (const { records } of pages({ read: 'get', chaincode, argument }, options)) {
    const [record] = records
    if (record === undefined)
      throw new CommandError('COMMAND_NO_KEY', `${chaincode} has no key ${shownKey(argument)}`, { chaincode, key: argument })
    if (options.json === true) output.json(readable(record))
    else output.print(Buffer.from(record.value!, 'base64'))
  }
}

export function list(chaincode: string, parts: readonly string[], options: StateOptions, output: Output): Promise<void> {
  const argument = options.composite === true && parts[0] === '' ? '\0' : keyOf(parts, options.composite)
  return printPages({ read: 'list', chaincode, argument }, options, output)
}

export function query(chaincode: string, argument: string, options: StateOptions, output: Output): Promise<void> {
  return printPages({ read: 'query', chaincode, argument }, options, output)
}

export function history(chaincode: string, parts: readonly string[], options: StateOptions, output: Output): Promise<void> {
  const read = options.oldestFirst === true ? 'history-oldest-first' : 'history'
  return printPages({ read, chaincode, argument: keyOf(parts) }, options, output)
}

async function printPages(read: Read, options: StateOptions, output: Output): Promise<void> {
  let last: StateResponse | undefined
  let examined = 0
  let isEmpty = options.bookmark === undefined
  for await (last of pages(read, options)) {
    examined += last.statistics?.examined ?? 0
    isEmpty &&= last.records.length === 0
    if (options.json === true) for (const record of last.records) output.json(readable(record))
    else output.print(table(last.records.map(rowOf)))
  }
  const { bookmark, statistics, firstBlock } = last!
  if (isEmpty && read.read === 'list' && !read.argument.startsWith('\0'))
    output.log("no plain key matches; to list a typed contract's tables, add --composite")
  if (firstBlock) output.log(`this peer lacks the changes before block ${Number(firstBlock)}; ask one that has all blocks`)
  if (options.explain === true && statistics === undefined) output.log('the state database does not report how it runs queries')
  else if (options.explain === true) output.log(`index: ${statistics!.index ?? 'none'}; values examined: ${examined}`)
  if (bookmark !== undefined) output.log(`there may be more: add --bookmark=${bookmark} or --limit all`)
}

/** Yields the peer's responses until the limit is reached. Blocks may be committed between them. */
async function* pages({ read, ...target }: Read, options: StateOptions): AsyncGenerator<StateResponse> {
  const { limit = '1', collection } = options
  if (!/^([1-9]\d{0,14}|all)$/.test(limit))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--limit ${limit}: expected a positive integer or "all"`)
  using client = await connectAsAdministrator(options)
  let remaining = limit === 'all' ? Number.MAX_SAFE_INTEGER : Number(limit)
  let { bookmark } = options
  do {
    const request: StateRequest = { ...target, channel: client.channel, collection, limit: remaining, bookmark }
    const answer = await client.askPeer(STATE_CHAINCODE, read, JSON.stringify(request))
    if (answer?.status !== OK)
      throw new CommandError('COMMAND_REFUSED', `${client.peer}: ${answer?.message}`, { status: answer?.status })
    const response = JSON.parse(Buffer.from(answer.payload).toString()) as StateResponse
    yield response
    remaining -= response.records.length
    bookmark = response.bookmark
  } while (bookmark !== undefined && remaining > 0)
}

/** Joins an object type and attributes as `createCompositeKey` does. */
function keyOf(parts: readonly string[], isComposite = parts.length > 1): string {
  return isComposite ? `\0${parts.join('\0')}\0` : parts[0]!
}

/** Gives a value that is UTF-8 as `value`, and any other as `valueBase64`. */
function readable({ value, ...record }: StateRecord): object {
  if (value === undefined) return { ...record, isDelete: true }
  const bytes = Buffer.from(value, 'base64')
  return isUtf8(bytes) ? { ...record, value: bytes.toString() } : { ...record, valueBase64: value }
}

function rowOf({ key, value, version, transactionId, timestamp }: StateRecord): string[] {
  const shown = value === undefined ? '(deleted)' : shownValue(Buffer.from(value, 'base64'))
  return version === undefined ? [timestamp!, transactionId!, shown] : [shownKey(key), `block ${version.blockNumber}`, shown]
}

function shownValue(bytes: Buffer): string {
  const text = isUtf8(bytes) ? bytes.toString() : `0x${bytes.toString('hex')}`
  return text.length > VALUE_CHARS ? `${printable(text.slice(0, VALUE_CHARS))}... (${bytes.length} bytes)` : printable(text)
}
