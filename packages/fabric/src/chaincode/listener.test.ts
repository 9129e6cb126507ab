import type { ChaincodeInstance, LedgerAccess } from '@heddle/api/chaincode-runtime'
import { ChaincodeID, ChaincodeMessage, Response, ChaincodeMessageType as Type } from '@heddle/api/model'
import { manualClock, seededRandom, silentLogger } from '@heddle/api/utilities'
import { Status } from '@heddle/client/protocol'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { invocation } from '../../../testkit/src/chaincode-runtime-conformance/harness.ts'
import { GrpcClientStream } from '../grpc/client-stream.ts'
import type { GrpcStatus } from '../grpc/status.ts'
import { ExternalRuntime } from './external-runtime.ts'

const LISTEN = '127.0.0.1:0'

/** A scripted chaincode that connects to a peer. */
class ScriptedChaincode {
  private readonly stream: GrpcClientStream
  private readonly inbox: ChaincodeMessage[] = []
  private waiting: ((message: ChaincodeMessage) => void)[] = []
  readonly closed: Promise<GrpcStatus>

  constructor(port: number) {
    const { promise, resolve } = Promise.withResolvers<GrpcStatus>()
    this.closed = promise
    this.stream = new GrpcClientStream({
      target: { address: `127.0.0.1:${port}` },
      path: '/protos.ChaincodeSupport/Register',
      messageBytes: 1 << 20,
      keepalive: 60_000,
      keepaliveTimeout: 20_000,
      message: (bytes) => {
        const message = ChaincodeMessage.decode(bytes)
        const next = this.waiting.shift()
        if (next === undefined) this.inbox.push(message)
        else next(message)
      },
      closed: resolve,
    })
  }

  next(): Promise<ChaincodeMessage> {
    const message = this.inbox.shift()
    return message === undefined ? new Promise((resolve) => this.waiting.push(resolve)) : Promise.resolve(message)
  }

  send(bytes: Uint8Array): void {
    this.stream.send(bytes)
  }

  register(id: string): void {
    this.send(ChaincodeMessage.encode({ type: Type.REGISTER, payload: ChaincodeID.encode({ name: id }) }))
  }

  /** Registers and asserts that the registration is accepted. */
  async registerAndExpectReady(id: string): Promise<void> {
    this.register(id)
    expect([(await this.next()).type, (await this.next()).type]).toEqual([Type.REGISTERED, Type.READY])
  }

  /** Answers the next transaction. */
  async answer(): Promise<void> {
    const { txid, channelId } = await this.next()
    this.send(ChaincodeMessage.encode({ type: Type.COMPLETED, payload: Response.encode({ status: 200 }), txid, channelId }))
  }

  end(): void {
    this.stream.end()
  }
}

describe('the registration listener', () => {
  const clock = manualClock()
  let runtime: ExternalRuntime
  let port: number
  let callers: ScriptedChaincode[] = []
  const load = (name: string) => runtime.load(name, { kind: 'server', connection: { listen: LISTEN } })
  const run = (chaincode: ChaincodeInstance) =>
    Promise.resolve(chaincode.invoke(invocation(['go']), {} as LedgerAccess, new AbortController().signal))
  const call = (): ScriptedChaincode => {
    const caller = new ScriptedChaincode(port)
    callers.push(caller)
    return caller
  }

  beforeEach(async () => {
    runtime = new ExternalRuntime({ clock, random: seededRandom('listener'), logger: silentLogger })
    await load('first:1')
    port = (await runtime.portOf(LISTEN))!
  })
  afterEach(async () => {
    for (const caller of callers) caller.end()
    callers = []
    await runtime.stop()
  })

  it('serves several chaincodes on one address; closing one leaves the others running', async () => {
    const [second, third] = [await load('second:1'), await load('third:1')]
    expect(await runtime.portOf(LISTEN)).toBe(port)
    const [two, three] = [call(), call()]
    await two.registerAndExpectReady('second:1')
    await three.registerAndExpectReady('third:1')
    const answers = [run(second), run(third)]
    await Promise.all([two.answer(), three.answer()])
    expect((await Promise.all(answers)).map(({ status }) => status)).toEqual([200, 200])
    await second.close()
    expect((await two.closed).status).toBe(Status.UNAVAILABLE)
    const again = run(third)
    await three.answer()
    expect((await again).status).toBe(200)
  })

  it('closes an address that opens while the runtime is stopping', async () => {
    const listen = 'localhost:0'
    const loading = runtime.load('second:1', { kind: 'server', connection: { listen } })
    await Promise.all([runtime.stop(), expect(loading).rejects.toMatchObject({ code: 'CHAINCODE_RUNTIME_STOPPED' })])
    expect(await runtime.portOf(listen)).toBeUndefined()
  })

  it('rejects an unexpected name and gives the reason', async () => {
    const unexpected = call()
    unexpected.register('stranger:1')
    expect(await unexpected.closed).toMatchObject({
      status: Status.INVALID_ARGUMENT,
      message: expect.stringContaining("no chaincode 'stranger:1' is expected here"),
    })
  })

  it('rejects a second process of a chaincode until the first has disconnected', async () => {
    const chaincode = await load('second:1')
    const [first, second] = [call(), call()]
    await first.registerAndExpectReady('second:1')
    second.register('second:1')
    expect(await second.closed).toMatchObject({ message: expect.stringContaining("'second:1' is already registered") })
    const answer = run(chaincode)
    await first.next()
    first.end()
    await expect(answer).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED' })
    const third = call()
    await third.registerAndExpectReady('second:1')
    const next = run(chaincode)
    await third.answer()
    expect((await next).status).toBe(200)
  })

  it('disconnects a process that stays silent or sends garbage', async () => {
    const [silent, garbage, early] = [call(), call(), call()]
    garbage.send(Buffer.from([0xff, 0xff]))
    early.send(ChaincodeMessage.encode({ type: Type.GET_STATE }))
    for (const caller of [garbage, early]) expect((await caller.closed).status).toBe(Status.INVALID_ARGUMENT)
    // The registration timeout starts only when the server has accepted the call.
    let over = false
    const closed = silent.closed.finally(() => {
      over = true
    })
    while (!over) {
      clock.advance(10_000)
      await new Promise((resolve) => setImmediate(resolve))
    }
    expect((await closed).message).toContain('did not register within 10000 ms')
  })
})
