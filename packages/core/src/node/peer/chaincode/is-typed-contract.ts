import type { ChaincodeInstance } from '@heddle/api'
import { ChaincodeError, type LedgerAccess } from '@heddle/api/chaincode-runtime'
import type { Clock } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import type { ParsedProposal } from '../../../flow/endorse/proposal.ts'
import { LifecycleRefusal } from '../../../flow/lifecycle/system-chaincode/refusal.ts'
import { withTimeLimit } from './time-limit.ts'

const GET_METADATA = 'org.hyperledger.fabric:GetMetadata'
/** An extension of Fabric's contract metadata that only `defineContract` writes. */
const MARKER = '"x-encoding":"json"'
/** Metadata runs the contract's own schemas, and so can fail. The answer of `defineContract` to a name that no function can have cannot. */
const [NO_FUNCTION, NO_FUNCTION_MARKER] = ['heddle:noSuchFunction', '[UnknownFunction] {"functions":']
/** Enough to start a process, and well below the time for which a client waits. */
const ANSWER_TIMEOUT_MS = 15_000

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
 * @throws LifecycleRefusal if the code does not answer
 */
export async function isTypedContract(
  instance: ChaincodeInstance,
  chaincode: string,
  { channelId, txId, creator, nonce, timestamp, bytes }: ParsedProposal,
  clock: Clock,
): Promise<boolean> {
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
    return status < 400 ? Buffer.from(payload).includes(MARKER) : (await ask(NO_FUNCTION)).message.startsWith(NO_FUNCTION_MARKER)
  } catch (error) {
    throw new LifecycleRefusal(messageOf(error))
  }
}
