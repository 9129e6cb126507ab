import { parentPort, workerData } from 'node:worker_threads'
import { type FromWorker, IS_BLOCKED, type WorkerSetup } from './protocol.ts'
import { serveInvocations } from './serve.ts'

const setup = workerData as WorkerSetup
const port = parentPort!

await serveInvocations(setup, {
  post: (message, transfer) => port.postMessage(message, transfer),
  listen: (receive) => port.on('message', receive),
  waitForHost() {
    Atomics.store(setup.progress, IS_BLOCKED, 1)
    port.postMessage(['blocked'] satisfies FromWorker)
    Atomics.wait(setup.progress, IS_BLOCKED, 1)
  },
})
