import { pbkdf2Sync } from 'node:crypto'
import { writeSync } from 'node:fs'
import { parentPort } from 'node:worker_threads'
import { encodeFrame } from '../../../../src/confinement/frames.ts'
import { TO_PEER_FD } from '../../../../src/runtimes/process/sockets.ts'
import { defineChaincode } from '../../../../src/shim/chaincode.ts'

let calls = 0
const kept = new Uint8Array(1 << 20).fill(7)
const leaked: Buffer[] = []

/** A chaincode that misbehaves in various ways. */
export default defineChaincode({
  put: (stub, key, value) => stub.putState(key!, value!),
  get: (stub, key) => stub.getState(key!),
  async reusesArray(stub) {
    for (const key of ['a', 'b']) await stub.putState(key, kept)
    return kept
  },
  async rmw(stub, key, value) {
    const before = await stub.getState(key!)
    await stub.putState(key!, value!)
    stub.setEvent('changed', key!)
    return before
  },
  async sum(stub, ...keys) {
    const values = await Promise.all(keys.map((key) => stub.getState(key)))
    return String(values.reduce((sum, value) => sum + Number(value.toString()), 0))
  },
  async count(stub, start, end) {
    let count = 0
    for await (const { key } of stub.getStateByRange(start!, end!)) count += key === '' ? 0 : 1
    return String(count)
  },
  throws() {
    throw new Error('no')
  },
  async rejects() {
    throw new Error('not now')
  },
  loops() {
    for (;;) calls++
  },
  async loopsAfterRead(stub, key) {
    await stub.getState(key!)
    for (;;) calls++
  },
  hangs: () => new Promise(() => {}),
  prints() {
    for (const line of [1, 2, 3]) console.log(`line ${line}`)
  },
  /** Responds, then starts an uninterruptible computation. */
  lingers() {
    setImmediate(() => pbkdf2Sync('', '', 1_000_000, 32, 'sha512'))
  },
  exits: () => process.exit(3),
  async exitsAfterRead(stub, key) {
    await stub.getState(key!)
    process.exit(4)
  },
  async strays() {
    setImmediate(() => {
      throw new Error('stray')
    })
    await new Promise(() => {})
  },
  eats() {
    const hoard: string[][] = []
    for (;;) hoard.push(Array.from({ length: 10_000 }, (_, i) => `${hoard.length} ${i}`))
  },
  async eatsBuffers() {
    const hoard: Buffer[] = []
    for (;;) {
      hoard.push(Buffer.alloc(4 << 20, hoard.length))
      await new Promise((resolve) => setTimeout(resolve, 1))
    }
  },
  /** Leaks 8 MB with each call, and returns the number of calls. */
  leaks: () => String(leaked.push(Buffer.alloc(8 << 20, 1))),
  async readsOften(stub, key) {
    for (let i = 0; i < 25; i++) await stub.getState(key!)
  },
  /** Causes a garbage collection that is as slow as that of a large heap, and announces it: in a thread on the broadcast channel `gc`. */
  async collectsSlowly(stub) {
    const channel = new BroadcastChannel('gc')
    globalThis.gc = (() => {
      if (parentPort === null) console.log('collecting')
      else channel.postMessage('started')
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 250)
    }) as NodeJS.GCFunction
    leaked.push(Buffer.alloc(32 << 20))
    await new Promise((resolve) => setTimeout(resolve, 20))
    await stub.getState('a')
    await new Promise(() => {})
  },
  counts: () => String(++calls),
  async pagedThenWrite(stub) {
    await stub.getStateByRangeWithPagination('', '', 1)
    try {
      await stub.putState('a', 'b')
    } catch (error) {
      return (error as { code: string }).code
    }
    return 'no error'
  },
  page: (stub) => stub.getStateByRangeWithPagination('', '', 1).then(() => {}),
  /** Returns the outcomes of writes and an event after an operation that may forbid them. */
  async refusals(stub, before) {
    if (before === 'page') await stub.getStateByRangeWithPagination('', '', 1)
    if (before === 'refused page') await stub.getStateByRangeWithPagination('\ud800', '', 1).catch(() => {})
    if (before === 'page of another') await stub.invokeChaincode('cc', ['page'])
    if (before === 'page of the caller') {
      await stub.getStateByRangeWithPagination('', '', 1)
      return (await stub.invokeChaincode('cc', ['refusals', ''])).payload
    }
    const attempts = [
      () => stub.putState('', '1'),
      () => stub.putState('\ud800', '1'),
      () => stub.deleteState('x'.repeat(70_000)),
      () => stub.setStateValidationParameter('', null),
      () => stub.putState('a', Buffer.alloc(9 << 20)),
      async () => stub.setEvent('\ud800'),
      () => stub.getHistoryForKey('\ud800'),
      () => stub.putState('a', '1'),
    ]
    const said: string[] = []
    for (const attempt of attempts) {
      try {
        await attempt()
        said.push('taken')
      } catch (error) {
        said.push((error as Error).message)
      }
    }
    return said.join()
  },
  badKey: (stub) => stub.getState('\ud800'),
  async tooLarge(stub, size) {
    for (const key of ['a', 'b']) await stub.putState(key, Buffer.alloc(Number(size)))
  },
  forges() {
    for (const message of [null, ['operations', 1, [[1, 'constructor']]], ['done']])
      if (parentPort === null) writeSync(TO_PEER_FD, encodeFrame(message))
      else parentPort.postMessage(message)
    return new Promise(() => {})
  },
  msp: (stub) => stub.getMspID(),
  calls: async (stub, name) => (await stub.invokeChaincode(name!, [])).message,
})

export const garbage = { invoke: () => 42 }
export const notAChaincode = { answer: 42 }
