// The program of a process of the runtime `process`. It speaks the protocol of the worker runtime.

import { readSync, writeSync } from 'node:fs'
import { Socket } from 'node:net'
import { encodeFrame, FrameDecoder } from '../../confinement/frames.ts'
import { type FromWorker, PROGRESS_BYTES, type ToWorker } from '../worker/protocol.ts'
import { serveInvocations } from '../worker/serve.ts'
import { FROM_PEER_FD, SETUP_VARIABLE, TO_PEER_FD } from './sockets.ts'

const progress = new Int32Array(PROGRESS_BYTES / 4)
const setup = { ...JSON.parse(process.env[SETUP_VARIABLE]!), progress }
delete process.env[SETUP_VARIABLE]

/** The write blocks, so a message is not lost if the chaincode then exits or loops, and none piles up here. */
function post(message: FromWorker): void {
  const frame = encodeFrame(message)
  for (let at = 0; at < frame.length; ) at += writeSync(TO_PEER_FD, frame, at)
}

await serveInvocations(setup, {
  post,
  listen(receive) {
    const decoder = new FrameDecoder()
    const socket = new Socket({ fd: FROM_PEER_FD })
    socket.on('data', (chunk: Buffer) => decoder.push(chunk, (messages) => receive(messages as ToWorker[])))
    for (const event of ['error', 'close']) socket.on(event, () => process.exit())
  },
  waitForHost() {
    post(['blocked'])
    readSync(TO_PEER_FD, new Uint8Array(1))
  },
  publishProgress: () => post(['progress', progress]),
})
