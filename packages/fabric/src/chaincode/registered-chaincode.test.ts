import { ChaincodeError, type Invocation, type LedgerAccess } from '@heddle/api/chaincode-runtime'
import { manualClock } from '@heddle/api/utilities'
import type { ChaincodeHandler } from '@heddle/chaincode-node'
import { expect, it } from 'vitest'
import { RegisteredChaincode } from './registered-chaincode.ts'

const clock = manualClock()
const chaincode = () =>
  new RegisteredChaincode({
    name: 'assets',
    ids: ['assets'],
    connectTimeout: 10_000,
    failedConnectTimeout: 2000,
    concurrent: 10,
    clock,
    close: () => {},
  })

/** Starts an invocation. The result's `error` is set as soon as it fails. */
function invoked(on: RegisteredChaincode) {
  const call: { error?: unknown } = {}
  on.invoke({} as Invocation, {} as LedgerAccess, new AbortController().signal).catch((error) => {
    call.error = error
  })
  return call
}

async function pass(milliseconds: number): Promise<void> {
  // The invocation sets its timers in microtasks.
  await new Promise(setImmediate)
  clock.advance(milliseconds)
  await new Promise(setImmediate)
}

it('waits for the full dial timeout while the connection attempt is in progress', async () => {
  const call = invoked(chaincode())
  await pass(3000)
  await pass(3000)
  await pass(3999)
  expect(call.error).toBeUndefined()
  await pass(1)
  expect(call.error).toMatchObject({ code: 'CHAINCODE_UNREACHABLE' })
})

it("reports a failed connection attempt after two seconds, within a client's evaluate timeout", async () => {
  const absent = chaincode()
  absent.detach({} as ChaincodeHandler, new ChaincodeError('CHAINCODE_UNREACHABLE', 'connection refused'))
  const call = invoked(absent)
  await pass(1999)
  expect(call.error).toBeUndefined()
  await pass(1)
  expect(call.error).toMatchObject({ code: 'CHAINCODE_UNREACHABLE', message: expect.stringContaining('connection refused') })
})
