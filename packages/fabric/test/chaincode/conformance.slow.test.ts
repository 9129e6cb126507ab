import { seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import { chaincodeRuntimeConformance } from '@heddle/testkit'
import { afterAll, beforeAll, describe, it } from 'vitest'
import { ExternalRuntime } from '../../src/chaincode/external-runtime.ts'
import { ChaincodeProcess } from './chaincode-process.ts'

let server: ChaincodeProcess

beforeAll(async () => {
  server = await ChaincodeProcess.start({ ID: 'specimen:1' }, { supervised: true })
})
afterAll(() => server.stop())

const ends = (test: string) => ({
  test,
  reason: 'the loop runs in a process that the peer does not control; the peer only abandons the invocation',
})

chaincodeRuntimeConformance(
  { describe, it },
  {
    name: 'external: a fabric-shim server in a separate process',
    isolated: true,
    create() {
      const runtime = new ExternalRuntime({ clock: systemClock, random: seededRandom('external'), logger: silentLogger })
      return {
        runtime,
        source: () => ({ kind: 'server', connection: { address: server.address, dialTimeout: 10_000 }, ids: ['specimen:1'] }),
        dispose: () => runtime.stop(),
      }
    },
    skips: [
      {
        test: 'rejects an invalid return value with CHAINCODE_BAD_RESPONSE and keeps serving',
        reason: 'a return value never leaves the chaincode process: the shim converts it to a response',
      },
      {
        test: 'creates a separate instance for each load',
        reason: 'all peers share one process',
      },
      {
        test: 'rejects an export that is missing, is no chaincode or cannot be constructed with CHAINCODE_LOAD_FAILED',
        reason: 'nothing is loaded',
      },
      {
        test: 'rejects unloadable chaincode with CHAINCODE_LOAD_FAILED and keeps serving',
        reason: 'nothing is loaded; a separate test covers sources that are not servers',
      },
      {
        test: 'delivers a ledger error to the chaincode with its code',
        reason: 'the protocol carries only the error message, which contains the code',
      },
      ends('isolated: terminates an infinite loop at its timeout and responds again'),
      ends('isolated: an infinite loop does not block other chaincodes'),
    ],
  },
)
