import { isUtf8 } from 'node:buffer'
import { EnvelopeView } from '@heddle/api/ledger'
import { Envelope, PreparedTransaction } from '@heddle/api/model'
import type { Proposal, Transaction } from '@heddle/client'
import { confirm } from '../confirm.ts'
import { CommandError } from '../errors.ts'
import { type ClientOptions, connectAsCaller, type NetworkClient, withCommandErrors } from '../network/client.ts'
import type { Output } from '../output.ts'
import { progressLine } from '../progress.ts'

export interface TransactOptions extends ClientOptions {
  readonly endorser?: readonly string[]
  readonly transient?: readonly string[]
  readonly init?: true
  readonly asOfBlock?: string
  /** In seconds. */
  readonly timeout?: string
  readonly yes?: true
  readonly json?: true
}

/** Submits a transaction and waits until it is committed. */
export function submit(
  chaincode: string,
  name: string,
  args: readonly string[],
  options: TransactOptions,
  output: Output,
): Promise<void> {
  return withCommandErrors(async () => {
    const progress = progressLine()
    using client = await connectAsCaller({ ...options, commitTimeoutMs: Math.max(1, 1000 * seconds(options.timeout)) })
    const proposal = proposalOf(client, chaincode, name, args, options)
    const transactionId = proposal.getTransactionId()
    try {
      progress.show('waiting for endorsements')
      const endorsed = await proposal.endorse()
      if (await mayBePrivateQuery(endorsed, chaincode, client)) {
        progress.clear()
        output.log(
          `warning: ${name} writes nothing, and may have read private data. Submitting it records its result in a block that every organization can read. To only see the result, use \`heddle query\`.`,
        )
        await confirm(options, 'Publish the result?')
      }
      progress.show('waiting for the ordering service')
      const commit = await endorsed.submit()
      progress.show('waiting for the block')
      const { successful, status, blockNumber } = await commit.getStatus()
      progress.clear()
      const [result, outcome] = [endorsed.getResult(), `${transactionId} ${status} in block ${blockNumber}`]
      if (options.json !== true) {
        if (result.length > 0) output.print(printed(result))
        if (isUtf8(result)) output.print(`${outcome}\n`)
        else output.log(outcome)
      } else if (successful) output.json({ transactionId, blockNumber, status, ...fieldsOf(result) })
      if (successful) return
      const message = `the transaction is in block ${blockNumber} but is invalid (${status}), so it changed nothing`
      throw new CommandError('COMMAND_NOT_VALID', message, { transactionId, blockNumber, status })
    } finally {
      progress.clear()
    }
  })
}

/** Whether all that a transaction would do is publish a result that may come from private data, as when `submit` is typed for `query`. */
async function mayBePrivateQuery(transaction: Transaction, chaincode: string, client: NetworkClient): Promise<boolean> {
  if (transaction.getResult().length === 0) return false
  const envelope = new EnvelopeView(Envelope.encode(PreparedTransaction.decode(transaction.getBytes()).envelope!))
  const namespaces = envelope.transaction.actions.flatMap((action) => action.rwset().namespaces)
  const hashed = namespaces.flatMap(({ collections }) => collections.map((each) => each.hashed))
  const writes = [
    ...namespaces.flatMap(({ kv }) => [kv.writes, kv.metadataWrites]),
    ...hashed.flatMap((each) => [each.hashedWrites, each.metadataWrites]),
  ]
  if (writes.some(({ length }) => length > 0)) return false
  // A range or rich query of a collection leaves no trace in the read set.
  if (hashed.length > 0) return true
  const { lifecycleOf } = await import('../network/grpc-connection.ts')
  return (await lifecycleOf(client).definition(chaincode))?.collections[0] !== undefined
}

/** Evaluates a chaincode function on one peer. */
export function query(
  chaincode: string,
  name: string,
  args: readonly string[],
  options: TransactOptions,
  output: Output,
): Promise<void> {
  return withCommandErrors(async () => {
    using client = await connectAsCaller(options)
    const result = await client.evaluate(proposalOf(client, chaincode, name, args, options))
    if (options.json === true) output.json(fieldsOf(result))
    else output.print(printed(result))
  })
}

function proposalOf(
  client: NetworkClient,
  chaincode: string,
  name: string,
  args: readonly string[],
  { transient = [], endorser, init, asOfBlock }: TransactOptions,
): Proposal {
  const options = {
    arguments: args,
    transient: transientOf(transient),
    isInit: init === true,
    ...(asOfBlock !== undefined && { asOfBlock: blockNumber(asOfBlock) }),
    ...(endorser && { endorsingOrganizations: endorser }),
  }
  return client.gateway.channel(client.channel).contract(chaincode).newProposal(name, options)
}

function blockNumber(given: string): number {
  if (/^\d{1,15}$/.test(given)) return Number(given)
  throw new CommandError('COMMAND_BAD_ARGUMENT', `--as-of-block ${given}: expected a block number`)
}

function seconds(given = '60'): number {
  const value = given.trim() === '' ? Number.NaN : Number(given)
  if (value >= 0 && value <= 86_400) return value
  throw new CommandError('COMMAND_BAD_ARGUMENT', `--timeout ${given}: expected 0 to 86400 seconds`)
}

/** Parses the values of `--transient`. */
export function transientOf(given: readonly string[]): Record<string, string> {
  return Object.fromEntries(given.map(pair))
}

function pair(given: string): readonly [string, string] {
  const at = given.indexOf('=')
  if (at > 0) return [given.slice(0, at), given.slice(at + 1)]
  throw new CommandError('COMMAND_BAD_ARGUMENT', `--transient ${given}: expected key=value`)
}

/** A text ends with a line break, and other bytes stay as they are. */
function printed(result: Uint8Array): string | Uint8Array {
  return isUtf8(result) ? `${Buffer.from(result)}\n` : result
}

function fieldsOf(result: Uint8Array): { result: string; resultBase64?: string } {
  const bytes = Buffer.from(result)
  return { result: bytes.toString(), ...(!isUtf8(bytes) && { resultBase64: bytes.toString('base64') }) }
}
