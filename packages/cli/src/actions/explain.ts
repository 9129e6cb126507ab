import type { Height } from '@heddle/api/state-db'
import {
  type ConflictView,
  type IdentityView,
  type KeyView,
  LedgerInspector,
  type PolicyFailure,
  type RuleView,
  type TransactionView,
} from '@heddle/sdk/inspect'
import { CommandError } from '../errors.ts'
import { type ClientOptions, connectTo, withCommandErrors } from '../network/client.ts'
import { identityOption, openIdentityOf } from '../network/identity.ts'
import { type Output, printable, shownKey } from '../output.ts'
import { readLedger } from './explore.ts'

export interface ExplainOptions extends ClientOptions {
  readonly ledger?: string
  readonly identity?: string
  readonly json?: true
}

/** A label and its text. An empty label continues the line above. */
type Line = readonly [string, string]

const LABEL_WIDTH = 14

/** Prints a transaction, and why it is invalid if it is. */
export async function explain(id: string, options: ExplainOptions, output: Output): Promise<void> {
  const view = await (options.ledger === undefined
    ? withCommandErrors(() => askPeer(id, options))
    : read(id, options.ledger, options.identity, output))
  if (options.json === true) return output.json(view)
  const { failure } = view
  const paragraphs: readonly (readonly Line[])[] = [
    summaryLines(view),
    failure === undefined ? [] : [['why', failure.summary]],
    failure?.original === undefined ? [] : [['original', position(failure.original)]],
    failure?.conflict === undefined ? [] : conflictLines(failure.conflict),
    failure?.policy === undefined ? [] : policyLines(failure.policy),
  ]
  const text = paragraphs
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.map(([label, text]) => `${label.padEnd(LABEL_WIDTH)}${printable(text)}\n`).join(''))
  output.print(text.join('\n'))
}

async function askPeer(id: string, options: ClientOptions): Promise<TransactionView> {
  using client = await connectTo(options)
  const view = await client.readPeer('', 'qscc', 'ExplainTransaction', [client.channel, id])
  return JSON.parse(Buffer.from(view).toString()) as TransactionView
}

async function read(id: string, folder: string, plugin: string | undefined, output: Output): Promise<TransactionView> {
  using identity = await openIdentityOf(await identityOption(plugin))
  const view = await LedgerInspector.of(await readLedger(folder, identity.provider, output)).transaction(id)
  if (view !== undefined) return view
  throw new CommandError('COMMAND_BAD_ARGUMENT', `the ledger in ${folder} has no transaction ${id}`)
}

function summaryLines(view: TransactionView): readonly Line[] {
  const lines: Line[] = [
    ['transaction', view.transactionId],
    ['status', view.status],
    ['position', position(view)],
    ['call', view.chaincode === '' ? view.type : `${view.chaincode} ${view.function}`],
    ['creator', identity(view.creator)],
    ...listed('endorsers', view.endorsers.map(identity)),
    ...listed(
      'writes',
      view.writes.map((write) => `${write.kind} ${key(write)}`),
    ),
    ...listed('changes', view.configChanges?.map(({ path }) => path) ?? []),
  ]
  return view.decodeError === undefined ? lines : [...lines, ['undecodable', view.decodeError]]
}

function conflictLines(conflict: ConflictView): readonly Line[] {
  const { read, range, winner } = conflict
  return [
    ['key', key(conflict)],
    ...listed('range', range === undefined ? [] : [`from "${shownKey(range.startKey)}" to "${shownKey(range.endKey)}"`]),
    ['version read', read === null ? 'none: the key did not exist' : read === undefined ? 'not recorded' : position(read)],
    ['version now', winner.isDelete ? `none: deleted in ${position(winner)}` : position(winner)],
    ['winner', winner.transactionId],
  ]
}

function policyLines({ chaincode, collection, key: name, rule, rejected }: PolicyFailure): readonly Line[] {
  const subject = [
    `chaincode ${chaincode}`,
    collection && `collection ${collection}`,
    name !== undefined && `key ${shownKey(name)}`,
  ]
  return [
    ['policy of', subject.filter(Boolean).join(', ')],
    ...listed('requires', ruleLines(rule)),
    ...listed(
      'not counted',
      rejected.map((each) => `${identity(each)}: ${each.reason}`),
    ),
  ]
}

function ruleLines({ label, satisfied, required, rules = [] }: RuleView): readonly string[] {
  if (required === undefined) return [`${label}: ${satisfied ? 'endorsed' : 'MISSING'}`]
  const verdict = `needs ${required}, has ${rules.filter((each) => each.satisfied).length}`
  return [`${label}: ${verdict}`, ...rules.flatMap(ruleLines).map((line) => `  ${line}`)]
}

function listed(label: string, texts: readonly string[]): readonly Line[] {
  return texts.map((text, index) => [index === 0 ? label : '', text])
}

function position({ blockNumber, txNumber }: Height): string {
  return `block ${blockNumber}, transaction ${txNumber}`
}

function identity({ name, mspId }: IdentityView): string {
  return `${mspId} ${name}`
}

function key({ chaincode, collection, key, isHash }: KeyView): string {
  return `${collection === undefined ? chaincode : `${chaincode}/${collection}`} ${isHash ? `hash ${key}` : shownKey(key)}`
}
