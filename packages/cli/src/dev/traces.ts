import { HeddleError, type Overrides, Tokens } from '@heddle/sdk'
import { formatTrace } from '@heddle/sdk/host'
import type { StepErrorData } from '@heddle/sdk/types'
import { printable } from '../output.ts'

/** The explorer asks every chaincode for this, and many do not have it. */
const METADATA_FUNCTION = 'org.hyperledger.fabric:GetMetadata'

/** Returns the overrides that report the trace of each failed call, which Fabric's own clients cannot receive. */
export function reportingTraces(report: (text: string) => void): Overrides {
  const onError = (call: { readonly chaincode: string; readonly proposalBytes: Uint8Array }) => (error: unknown) => {
    const { trace }: StepErrorData = error instanceof HeddleError ? error.data : {}
    if (trace !== undefined && !Buffer.from(call.proposalBytes).includes(METADATA_FUNCTION)) {
      const lines = [`a call of ${call.chaincode} failed: ${(error as Error).message}`, ...formatTrace(trace).split('\n')]
      report(lines.map(printable).join('\n'))
    }
    throw error
  }
  return {
    gateway: (container) =>
      container.wrap(Tokens.GatewayService, (gateway) => ({
        endorse: (call, signal) => gateway.endorse(call, signal).catch(onError(call)),
        evaluate: (call, signal) => gateway.evaluate(call, signal).catch(onError(call)),
      })),
  }
}
