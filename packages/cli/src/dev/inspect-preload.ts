// Preloaded into every Node.js process that `heddle dev --inspect` starts. It opens the debugger port of a chaincode.

import { watch } from 'node:fs'
import inspector from 'node:inspector'
import process from 'node:process'
import { isMainThread } from 'node:worker_threads'

/** The chaincode that is being debugged, as JSON in the environment variable HEDDLE_INSPECT. */
export interface InspectSetup {
  readonly name: string
  /** The debugger ports of its processes, by the MSP ID of the peer. */
  readonly ports: Readonly<Record<string, number>>
  /** When this file is written, running processes close their ports, so that the next build can open them. */
  readonly releaseFile: string
}

const { name, ports, releaseFile } = JSON.parse(process.env.HEDDLE_INSPECT!) as InspectSetup
const { CORE_CHAINCODE_ID_NAME: id, CORE_PEER_LOCALMSPID: mspId = '' } = process.env
const port = ports[mspId]
// Build tools have no chaincode ID, and npm only passes it on.
if (isMainThread && port !== undefined && id?.startsWith(`${name}:`) && !/\bnpm(-cli\.js)?$/.test(process.argv[1] ?? '')) {
  inspector.open(port, '127.0.0.1', false)
  const watcher = watch(releaseFile, { persistent: false }, () => {
    watcher.close()
    inspector.close()
  })
}
