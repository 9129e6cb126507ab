import type {
  ChaincodeInstance,
  ChaincodeResponse,
  ChaincodeRuntime,
  ChaincodeSource,
  Invocation,
  LedgerAccess,
} from '@heddle/api/chaincode-runtime'
import {
  ChaincodeInvocationSpec,
  ChaincodeProposalPayload,
  ChannelHeader,
  Header,
  HeaderType,
  Proposal,
  SerializedIdentity,
  SignatureHeader,
  SignedProposal,
} from '@heddle/api/model'
import { within } from '../wait.ts'
import { FakeLedger } from './fake-ledger.ts'

/** A chaincode runtime under test. */
export interface ChaincodeRuntimeSubject {
  readonly runtime: ChaincodeRuntime
  /**
   * Returns an export of the testkit's JavaScript specimen, for a runtime that cannot load it as a module. A runtime for another language
   * gives `specimen` to the suite instead.
   */
  source?(exported?: string): ChaincodeSource
  dispose(): Promise<void>
}

const text = new TextEncoder()

/** Returns the URL of the specimen chaincode: source or compiled, like this module. */
const specimenUrl = (): string =>
  new URL(import.meta.url.endsWith('.ts') ? './specimen.ts' : './specimen.js', import.meta.url).href

let transactions = 0

/** Returns an invocation with a new transaction ID, because runtimes may distinguish transactions by ID. */
export function invocation(args: readonly (string | Uint8Array)[], given: Partial<Invocation> = {}): Invocation {
  const plain: Invocation = {
    channelId: 'trade',
    txId: `tx${++transactions}`,
    chaincode: 'specimen',
    args: args.map((arg) => (typeof arg === 'string' ? text.encode(arg) : arg)),
    isInit: false,
    creator: SerializedIdentity.encode({ mspid: 'Org1MSP', idBytes: Uint8Array.of(1, 2, 3) }),
    nonce: new Uint8Array(24).fill(1),
    transient: new Map(),
    timestamp: { seconds: 1_893_456_000, nanos: 7 },
    signedProposal: new Uint8Array(0),
    decorations: new Map(),
    ...given,
  }
  return { ...plain, signedProposal: signedProposalOf(plain) }
}

/** Returns the proposal that matches an invocation. Its signature is never verified. */
function signedProposalOf({
  channelId,
  txId,
  chaincode,
  args,
  creator,
  nonce,
  transient,
  timestamp,
  isInit,
}: Invocation): Uint8Array {
  const channelHeader = ChannelHeader.encode({ type: HeaderType.ENDORSER_TRANSACTION, channelId, txId, timestamp })
  const header = Header.encode({ channelHeader, signatureHeader: SignatureHeader.encode({ creator, nonce }) })
  const input = ChaincodeInvocationSpec.encode({
    chaincodeSpec: { chaincodeId: { name: chaincode }, input: { args, isInit } },
  })
  const payload = ChaincodeProposalPayload.encode({ input, transientMap: transient })
  return SignedProposal.encode({ proposalBytes: Proposal.encode({ header, payload }), signature: Uint8Array.of(1) })
}

/** A started runtime with the operations that the tests need. */
export class Harness {
  readonly runtime: ChaincodeRuntime
  readonly source: (exported?: string) => ChaincodeSource
  readonly timeoutMs: number
  private readonly onDispose: () => Promise<void>

  private constructor(subject: ChaincodeRuntimeSubject, timeoutMs: number, specimen: ChaincodeSource | undefined) {
    this.runtime = subject.runtime
    this.timeoutMs = timeoutMs
    this.source = (exported) =>
      specimen ??
      subject.source?.(exported) ?? {
        kind: 'module',
        url: specimenUrl(),
        ...(exported === undefined ? {} : { export: exported }),
      }
    this.onDispose = () => subject.dispose()
  }

  static async open(subject: ChaincodeRuntimeSubject, timeoutMs: number, specimen?: ChaincodeSource): Promise<Harness> {
    const harness = new Harness(subject, timeoutMs, specimen)
    await harness.settled(subject.runtime.start(), 'the runtime to start')
    return harness
  }

  load(name = 'specimen'): Promise<ChaincodeInstance> {
    return this.settled(this.runtime.load(name, this.source()), 'the chaincode to load')
  }

  /** Runs one invocation and waits for its response. */
  invoke(
    instance: ChaincodeInstance,
    args: readonly (string | Uint8Array)[],
    ledger: LedgerAccess = new FakeLedger(),
    given: Partial<Invocation> = {},
  ): Promise<ChaincodeResponse> {
    // The async wrapper turns a synchronous throw into a rejection, as the endorser does.
    const response = (async () => instance.invoke(invocation(args, given), ledger, new AbortController().signal))()
    return this.settled(response, `the response to ${args[0]}`)
  }

  /** Starts an invocation that may never respond, and waits until the chaincode is running it. */
  async start(instance: ChaincodeInstance, fn: string): Promise<{ abort: AbortController; outcome: Promise<unknown> }> {
    const abort = new AbortController()
    const ledger = new FakeLedger()
    const started = new Promise<void>((resolve) => {
      ledger.onGet = () => {
        resolve()
        return undefined
      }
    })
    const outcome = (async () => instance.invoke(invocation([fn]), ledger, abort.signal))().then(
      (response) => ({ response }),
      (error: unknown) => ({ error }),
    )
    await this.settled(started, `${fn} to start`)
    return { abort, outcome }
  }

  settled<T>(promise: Promise<T>, what: string): Promise<T> {
    return within(this.timeoutMs, promise, what)
  }

  dispose(): Promise<void> {
    return this.onDispose()
  }
}
