import type { ChaincodeInstance } from '@heddle/api'
import { ChaincodeError, type LedgerAccess } from '@heddle/api/chaincode-runtime'
import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import { type Clock, type Environment, Mutex, messageOf, readFile } from '@heddle/api/utilities'
import type { ParsedProposal } from '../../endorse/proposal.ts'
import { LifecycleRefusal } from '../system-chaincode/refusal.ts'
import type { ChaincodeRegistry } from './chaincode-registry.ts'
import { withTimeLimit } from './time-limit.ts'

const GET_METADATA = 'org.hyperledger.fabric:GetMetadata'
/** An extension of Fabric's contract metadata that only `defineContract` writes. */
const MARKER = '"x-encoding":"json"'
/** Metadata runs the contract's own schemas, and so can fail. The answer of `defineContract` to a name that no function can have cannot. */
const [NO_FUNCTION, NO_FUNCTION_MARKER] = ['heddle:noSuchFunction', '[UnknownFunction] {"functions":']
/** Enough to start a process, and well below the time for which a client waits. */
const ANSWER_TIMEOUT_MS = 15_000

const MAX_METADATA_BYTES = 4 * 1024 * 1024

const RECORD_FILE = 'contract-metadata.json'
/** Each deployment asks for the deployed version, which therefore stays among the most recent ones. */
const VERSIONS_KEPT = 4

interface Described {
  readonly packageId: string
  readonly metadata: string
}

/**
 * Describes the typed contracts of a peer, so that a deployment can compare two versions. It records the answers, since the configuration
 * that brings a new version of its code no longer has the old one.
 */
export class ContractDescriber {
  private readonly recording = new Mutex()

  constructor(
    private readonly registry: Pick<ChaincodeRegistry, 'ofPackage'>,
    private readonly environment: Pick<Environment, 'disk' | 'clock'>,
  ) {}

  /**
   * Returns what {@link askForMetadata} does.
   *
   * @throws LifecycleRefusal if the peer has neither the package nor a record of it, or if the code does not answer
   */
  async describe(packageId: string, proposal: ParsedProposal): Promise<string> {
    const instance = this.registry.ofPackage(packageId)
    if (instance === undefined) {
      const recorded = (await this.read()).find((each) => each.packageId === packageId)
      if (recorded === undefined) throw new LifecycleRefusal(`chaincode install package '${packageId}' not found`)
      return recorded.metadata
    }
    const label = packageId.slice(0, packageId.lastIndexOf(':'))
    const metadata = await askForMetadata(instance, label, proposal, this.environment.clock)
    // A full disk costs only a later comparison.
    if (metadata !== '') await this.recording.run(() => this.record({ packageId, metadata })).catch(() => {})
    return metadata
  }

  private async record(newest: Described): Promise<void> {
    const known = (await this.read()).filter(({ packageId }) => packageId !== newest.packageId)
    // A label is usually the chaincode's name, an underscore and its version.
    const nameOf = ({ packageId }: Described) => packageId.replace(/_[^_]*$/, '')
    const byName = Map.groupBy([newest, ...known], nameOf)
    const all = [...byName.values()].flatMap((versions) => versions.slice(0, VERSIONS_KEPT))
    await writeAtomic(this.environment.disk, RECORD_FILE, Buffer.from(JSON.stringify(all)))
  }

  /** Without the record, the next deployment needs the operator's consent. A damaged one is replaced, so that later ones do not. */
  private async read(): Promise<Described[]> {
    const { disk } = this.environment
    const text = (await disk.exists(RECORD_FILE)) ? (await readFile(disk, RECORD_FILE)).toString() : '[]'
    try {
      return JSON.parse(text).filter((each: Described) => typeof each.metadata === 'string' && typeof each.packageId === 'string')
    } catch {
      return []
    }
  }
}

const NO_LEDGER = new Proxy({} as LedgerAccess, {
  get: (_ledger, method) =>
    typeof method === 'symbol' || method === 'then'
      ? undefined
      : () => {
          throw new ChaincodeError('CHAINCODE_BAD_ARGUMENT', 'a request for metadata has no ledger')
        },
})

/**
 * Asks installed code for its metadata, which works in every runtime and before the code has a definition.
 *
 * @returns the JSON of a typed contract's metadata, `{}` if it fails to make that, and an empty text for any other chaincode
 * @throws LifecycleRefusal if the code does not answer
 */
async function askForMetadata(
  instance: ChaincodeInstance,
  chaincode: string,
  { channelId, txId, creator, nonce, timestamp, bytes }: ParsedProposal,
  clock: Clock,
): Promise<string> {
  const { notReadyReason } = instance
  if (notReadyReason !== undefined) throw new LifecycleRefusal(notReadyReason)
  const call = { chaincode, isInit: false, isEvaluated: true }
  const proposal = {
    channelId,
    txId,
    creator,
    nonce,
    timestamp,
    signedProposal: bytes,
    transient: new Map(),
    decorations: new Map(),
  }
  try {
    const limited = withTimeLimit(instance, chaincode, ANSWER_TIMEOUT_MS, clock)
    const ask = (name: string) =>
      limited.invoke({ ...call, ...proposal, args: [Buffer.from(name)] }, NO_LEDGER, new AbortController().signal)
    const { status, payload } = await ask(GET_METADATA)
    if (status >= 400) return (await ask(NO_FUNCTION)).message.startsWith(NO_FUNCTION_MARKER) ? '{}' : ''
    if (!Buffer.from(payload).includes(MARKER)) return ''
    return payload.length > MAX_METADATA_BYTES ? '{}' : Buffer.from(payload).toString()
  } catch (error) {
    throw new LifecycleRefusal(messageOf(error))
  }
}
