import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import {
  ChaincodeError,
  type ChaincodeInstance,
  type ChaincodeResponse,
  definePlugin,
  type LedgerAccess,
} from '@heddle/api/chaincode-runtime'
import { SerializedIdentity } from '@heddle/api/model'

const SHIM = fileURLToPath(new URL('./shim.py', import.meta.url))

/** A call to the ledger, or the end of an invocation. The first message has neither, and says that the chaincode has loaded. */
interface Message {
  readonly id: number
  readonly method?: keyof LedgerAccess
  readonly args: readonly unknown[]
  readonly response?: ChaincodeResponse
}

function toJson(this: Record<string, unknown>, key: string, converted: unknown): unknown {
  const value = this[key]
  if (value instanceof Uint8Array) return { base64: Buffer.from(value).toString('base64') }
  return value instanceof Map ? Object.fromEntries(value) : converted
}

const fromJson = (_: string, value: { base64?: string } | null): unknown =>
  value?.base64 === undefined ? value : Buffer.from(value.base64, 'base64')

/** Starts a process for the chaincode in a file. */
async function start(path: string, mspId: string): Promise<ChaincodeInstance> {
  const child = spawn('python3', [SHIM, path], { stdio: ['pipe', 'pipe', 'ignore'] })
  const loaded = Promise.withResolvers<void>()
  const running = new Map<number, { ledger: LedgerAccess } & PromiseWithResolvers<ChaincodeResponse>>()
  let [count, isClosed] = [0, false]
  const stopped = () => new ChaincodeError('CHAINCODE_RUNTIME_STOPPED', 'the chaincode was stopped')
  const send = (message: object): void => void child.stdin.write(`${JSON.stringify(message, toJson)}\n`)
  // The event `close` reports both failures.
  for (const emitter of [child, child.stdin]) emitter.on('error', () => {})
  child.on('close', () => {
    isClosed = true
    loaded.reject(new ChaincodeError('CHAINCODE_LOAD_FAILED', `python3 cannot run ${path}`))
    for (const { reject } of running.values()) reject(stopped())
  })
  createInterface(child.stdout).on('line', (line) => {
    const { id, method, args, response } = JSON.parse(line, fromJson) as Message
    const invocation = running.get(id)
    if (invocation === undefined) return loaded.resolve()
    if (response !== undefined) return invocation.resolve(response)
    const { ledger } = invocation
    const call = async (): Promise<unknown> =>
      Reflect.apply(
        ledger[method!],
        ledger,
        args.map((each) => each ?? undefined),
      )
    call().then(
      (result) => send({ id, result }),
      ({ code, message }: ChaincodeError) => send({ id, error: { code, message } }),
    )
  })
  await loaded.promise
  return {
    async invoke(invocation, ledger) {
      if (isClosed) throw stopped()
      const [id, outcome] = [count++, Promise.withResolvers<ChaincodeResponse>()]
      running.set(id, { ledger, ...outcome })
      send({ id, call: { ...invocation, mspId, creator: SerializedIdentity.decode(invocation.creator) } })
      return outcome.promise.finally(() => running.delete(id))
    },
    async close() {
      isClosed = true
      child.kill()
    },
  }
}

/** A runtime for chaincode in Python, which cannot load the testkit's own specimen. It does not restart a process, so it is not isolated. */
export default definePlugin({
  name: 'python',
  provides: 'chaincodeRuntime',
  capabilities: { isolated: false },
  create({ mspId }) {
    const instances: ChaincodeInstance[] = []
    return {
      name: 'python',
      async start() {},
      async stop() {
        for (const instance of instances.splice(0)) await instance.close()
      },
      async load(name, source) {
        if (source.kind !== 'module') throw new ChaincodeError('CHAINCODE_LOAD_FAILED', `${name} is not a file`)
        const instance = await start(fileURLToPath(source.url), mspId)
        instances.push(instance)
        return instance
      },
    }
  },
})
