// The first module of a Node.js chaincode process. It connects the chaincode to the peer through file descriptor 3.

import { writeSync } from 'node:fs'
import module from 'node:module'
import { Socket } from 'node:net'
import process from 'node:process'
import { inspect } from 'node:util'
import { type ProcessSetup, runChaincodeProcess } from '@heddle/chaincode-node/process'
import { FrameReader, writeFrame } from '../../../grpc/frame-reader.ts'

/** The content of the environment variable HEDDLE_CHAINCODE. */
export interface LauncherSetup extends Omit<ProcessSetup, 'id' | 'mspId'> {
  /** The variables of the start script. They are set only now, so that they cannot configure Node or the loader. */
  readonly env: Readonly<Record<string, string>>
}

function launch({ env, ...setup }: LauncherSetup): void {
  const { CORE_CHAINCODE_ID_NAME: id = '', CORE_PEER_LOCALMSPID: mspId = '' } = process.env
  Object.assign(process.env, env)
  module.setSourceMapsSupport(true)
  // The pipe is opened late, so that the process ends if the chaincode never starts.
  let pipe: Socket | undefined
  const send = (message: Uint8Array): void => {
    pipe ??= new Socket({ fd: 3 })
    writeFrame(pipe, message)
  }
  process.once('beforeExit', () => fail('its entry point ended without starting a chaincode'))
  runChaincodeProcess({ ...setup, id, mspId }, send).then(
    (receive) => {
      const reader = new FrameReader(Number.MAX_SAFE_INTEGER)
      pipe!.on('data', (chunk: Buffer) => reader.push(chunk, receive))
      for (const event of ['error', 'close']) pipe!.on(event, () => process.exit())
      module.flushCompileCache()
    },
    // Heddle's own errors name the location, and their stacks add nothing.
    (error: Error) => fail(error?.name === 'ChaincodeError' ? error.message : inspect(error)),
  )
}

/** Exits at once, so that the entry point does not run and bury the message under errors of its own. */
function fail(message: string): void {
  writeSync(2, `${message}\n`)
  process.exit(1)
}

// Threads and processes that the chaincode starts inherit the option that preloads this module, but not the variable.
const { HEDDLE_CHAINCODE } = process.env
delete process.env.HEDDLE_CHAINCODE
if (HEDDLE_CHAINCODE !== undefined) launch(JSON.parse(HEDDLE_CHAINCODE))
