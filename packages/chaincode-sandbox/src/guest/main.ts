// The entry point of the code that runs inside QuickJS.

import './globals.ts'
import type { ChaincodeResponse, Invocation } from '@heddle/api/chaincode-runtime'
import type { LedgerReply, LoadedChaincode } from '@heddle/chaincode-node'
import { asChaincode, ChaincodeStub, RemoteLedger, thrownResponse, toResponse } from '@heddle/chaincode-node/stub'
import type { ContractSupport } from '../program/program.ts'
import { contractsOf, dispatcherOf, reportStack } from './contracts.ts'
import { startedChaincode } from './fabric.ts'
import { dropTimers, runNextTimer } from './globals.ts'
import { host } from './host.ts'
import { type Exports, load } from './modules.ts'

let exported: Exports | undefined
let chaincode: LoadedChaincode
let ledger: RemoteLedger

/** The peer's MSP ID enters the engine only on request, so that it cannot change the fuel that other invocations use. */
class SandboxStub extends ChaincodeStub {
  override getMspID(): string {
    return host('mspId')
  }
}

function select(name: string | undefined): unknown {
  if (name !== undefined) return exported?.[name]
  return startedChaincode ?? (exported?.contracts === undefined ? (exported?.default ?? exported) : exported)
}

async function run(invocation: Invocation): Promise<void> {
  const stub = new SandboxStub(invocation, ledger, '')
  let returned: unknown
  try {
    returned = await (invocation.isInit ? chaincode.init(stub) : chaincode.invoke(stub))
  } catch (error) {
    const { status, message } = thrownResponse(error)
    returned = { status, message }
    reportStack(error)
  }
  let response: ChaincodeResponse
  try {
    response = toResponse(returned)
  } catch (error) {
    return host('badResponse', thrownResponse(error).message)
  }
  reportStack(response.thrown)
  host('operations', ledger.finish())
  host('respond', response.status, response.message, response.payload)
}

const commands = {
  evaluate(main: string): void {
    exported = load(main) as Exports
  },
  prepare(name: string | undefined, support: ContractSupport | undefined): void {
    const value = select(name)
    if (value === undefined) throw new Error(`its module has no export ${name ?? 'default'}`)
    const contracts = contractsOf(value)
    const serializers = (value as Exports).serializers as object | undefined
    chaincode = asChaincode('its export', contracts === undefined ? value : dispatcherOf(contracts, serializers, support))
    dropTimers()
  },
  /** Returns whether the chaincode has prepared something that every call would otherwise repeat, as a typed contract does. */
  warmUp(name: string | undefined): boolean {
    const warmUp = (select(name) as Record<symbol, unknown>)[Symbol.for('heddle.warmUp')]
    if (typeof warmUp === 'function') warmUp()
    return typeof warmUp === 'function'
  },
  invoke(invocation: Invocation): void {
    ledger = new RemoteLedger((operations) => host('operations', operations), invocation)
    void run(invocation)
  },
  receive(replies: readonly LedgerReply[]): void {
    ledger.receive(replies)
  },
  runNextTimer,
}

/** The function that the host calls. */
export function entry(command: keyof typeof commands, first: never, second: never): unknown {
  return commands[command](first, second)
}
