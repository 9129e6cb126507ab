// These tests measure the buffers of the process, because a budget's own account cannot show that something else holds its bytes.
import { connect, constants } from 'node:http2'
import { silentLogger } from '@heddle/api/utilities'
import { garbageCollector, type OrdererApi, requestScheduler } from '@heddle/sdk/host'
import { expect, it, onTestFinished, vi } from 'vitest'
import { stepError } from '../../client/src/grpc/step-errors.ts'
import { frame } from '../src/grpc/frame-reader.ts'
import type { Methods } from '../src/grpc/method.ts'
import { GrpcServer } from '../src/grpc/server.ts'
import { broadcastService } from '../src/services/broadcast.ts'

const MIB = 2 ** 20
const REQUEST = frame(new Uint8Array(4 * MIB))
const WAIT = { timeout: 30_000 }
const methods: Methods = {
  '/test.Echo/Unary': { kind: 'unary', handle: async (request) => request },
  ...broadcastService({} as OrdererApi),
}

function buffersMiB(): number {
  // The second collection waits until the first has freed its buffers.
  for (let i = 0; i < 2; i++) garbageCollector()!()
  return process.memoryUsage().arrayBuffers / MIB
}

it.each([
  ['/test.Echo/Unary', 'SUBMIT_UNAVAILABLE'],
  ['/orderer.AtomicBroadcast/Broadcast', 'OUTCOME_UNKNOWN'],
])('frees the evicted and the canceled requests of %s while their turn never comes', async (path, code) => {
  const run = requestScheduler.run.bind(requestScheduler)
  // The spy keeps its arguments, as a queue would.
  using turns = vi
    .spyOn(requestScheduler, 'run')
    .mockImplementation((tenant, bytes, start) => run(tenant, 0, bytes > 0 ? () => {} : start))
  const server = await GrpcServer.listen({
    host: '127.0.0.1',
    port: 0,
    methods,
    limits: { memory: 36 * MIB },
    logger: silentLogger,
  })
  const session = connect(`http://127.0.0.1:${server.port}`)
  onTestFinished(() => {
    session.destroy()
    return server.stop()
  })
  const before = buffersMiB()
  const refusals: unknown[] = []
  const streams = []
  while (streams.length < 16) {
    const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' })
    stream.on('response', (headers) => refusals.push({ code: Number(headers['grpc-status']), details: headers['grpc-message'] }))
    streams.push(stream.on('error', () => {}).end(REQUEST))
    await expect.poll(() => turns.mock.calls.filter(([, bytes]) => bytes > 0).length, WAIT).toBe(streams.length)
  }
  await expect.poll(() => refusals.length, WAIT).toBe(12)
  expect(stepError('submit', refusals[0], 'peer')).toMatchObject({
    code,
    message: expect.stringMatching(/SERVICE_OVERLOADED.*retry later/),
  })
  expect(buffersMiB() - before).toBeLessThan(18)
  for (const stream of streams) stream.close(constants.NGHTTP2_CANCEL)
  await expect.poll(() => buffersMiB() - before, WAIT).toBeLessThan(2)
})
