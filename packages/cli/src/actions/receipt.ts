import { isUtf8 } from 'node:buffer'
import { readFile } from 'node:fs/promises'
import process from 'node:process'
import { decodeText } from '@heddle/api/utilities'
import { HeddleError } from '@heddle/sdk'
import { receiptTrust, type VerifiedReceipt, verifyReceipt } from '@heddle/sdk/admin'
import { CommandError } from '../errors.ts'
import { Exit } from '../exit.ts'
import { identityOption } from '../network/identity.ts'
import { type Output, table } from '../output.ts'
import { writeOutput } from '../write-output.ts'

export interface VerifyOptions {
  readonly trust: string
  readonly at?: string
  readonly committedBy?: string
  readonly identity?: string
  readonly json?: true
}

export interface TrustOptions {
  readonly chaincode: readonly string[]
  readonly policy?: string
  readonly executionPolicy?: string
  readonly output: string
  readonly force?: true
  readonly identity?: string
  readonly json?: true
}

/** With `--json`, the output always has the fields `verified` and `hasTakenEffect`. */
export async function verify(file: string, given: VerifyOptions, output: Output): Promise<void> {
  const { trust, identity, json } = given
  const dates = { at: dateOption('--at', given.at), committedBy: dateOption('--committed-by', given.committedBy) }
  const options = { ...(await identityOption(identity)), ...dates }
  const [bytes, trusted] = [await read(file, (bytes) => bytes), await read(trust, (bytes) => JSON.parse(decodeText(bytes)))]
  const receipt = await verifyReceipt(bytes, trusted, options).catch((error: unknown) => {
    if (json !== true || !(error instanceof HeddleError)) throw error
    output.json({ verified: false, hasTakenEffect: false, error: error.toJSON() })
  })
  if (receipt === undefined || (receipt.kind === 'transaction' && !receipt.hasTakenEffect)) process.exitCode = Exit.FAILED
  if (receipt === undefined) return
  const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')
  if (json === true) output.json({ verified: true, ...receipt, args: receipt.args.map(base64), result: base64(receipt.result) })
  else output.print(describe(receipt))
}

function dateOption(option: string, text: string | undefined): Date | undefined {
  if (text === undefined) return undefined
  const day = /^\d{4}-\d\d-\d\d/.exec(text)?.[0] ?? ''
  // JavaScript reads February 31 as a day in March.
  if (!Number.isNaN(Date.parse(text)) && new Date(day).toJSON()?.startsWith(day)) return new Date(text)
  throw new CommandError('COMMAND_BAD_ARGUMENT', `${option} ${text}: expected a date such as 2027-01-31`)
}

export async function trust(block: string, options: TrustOptions, output: Output): Promise<void> {
  const settings = {
    ...(await identityOption(options.identity)),
    chaincodes: options.chaincode,
    policy: options.policy,
    executionPolicy: options.executionPolicy,
  }
  const content = await receiptTrust(await read(block, (bytes) => bytes), settings)
  await writeOutput(options.output, `${JSON.stringify(content, null, 2)}\n`, options.force)
  const { channel, policy } = content
  if (options.json === true) output.json({ file: options.output, channel, policy })
  else output.print(`Wrote ${options.output}. A receipt of channel ${channel} needs ${policy}.\n`)
}

async function read<T>(file: string, parse: (bytes: Buffer) => T): Promise<T> {
  try {
    return parse(await readFile(file))
  } catch (cause) {
    const { code = cause instanceof SyntaxError ? 'it is not JSON' : (cause as Error).message } = cause as NodeJS.ErrnoException
    throw new CommandError('COMMAND_FILE_FAILED', `cannot read ${file}: ${code}`, { file }, { cause })
  }
}

function describe(receipt: VerifiedReceipt): string {
  const { kind, status, caller } = receipt
  const party = ({ mspId, subject }: typeof caller): string => shown(`${mspId}: ${subject}`)
  const rows = [
    ['channel', shown(receipt.channel)],
    ['chaincode', shown(receipt.chaincode)],
    ...(kind === 'read' ? [] : [['transaction', shown(receipt.transactionId)]]),
    ['caller', party(caller)],
    ['time', `${receipt.claimedTime.toJSON() ?? 'none'}, according to the caller`],
    ['function', shown(receipt.function)],
    ...receipt.args.map((argument, i) => [`argument ${i + 1}`, shown(argument)]),
    ['result', shown(receipt.result)],
    ...(status === undefined ? [] : [['validation', status]]),
    ...(kind === 'read' ? [] : receipt.executors.map((peer) => ['executed by', party(peer)])),
    ...receipt.endorsers.map((endorser) => ['vouched for by', party(endorser)]),
  ]
  const effect = receipt.hasTakenEffect
    ? 'The transaction is valid, and has taken effect.'
    : `This transaction is INVALID (${status}), and has had NO effect. Its caller, call and result may be made up.\nThe receipt does not rule out that a later copy with the same ID was valid.`
  const caveat = 'A result may also depend on transient data, which no receipt shows.'
  return `${table(rows)}\n${caveat}\nThe receipt is genuine. ${kind === 'read' ? 'It shows the result of a read. Nothing was committed.' : effect}\n`
}

/** The caller of a transaction chooses these values. They must not add lines to the report, or hide or reorder its text. */
function shown(value: string | Uint8Array): string {
  if (typeof value !== 'string' && !isUtf8(value)) return `(binary) ${Buffer.from(value).toString('base64')}`
  const text = Buffer.from(value).toString()
  return text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (char) => `\\u{${char.codePointAt(0)!.toString(16)}}`) || '(empty)'
}
