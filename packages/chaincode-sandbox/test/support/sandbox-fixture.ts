import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { ChaincodeInstance, ChaincodeRuntime, Invocation, LedgerAccess, PluginContext } from '@heddle/api/chaincode-runtime'
import { silentLogger, systemClock } from '@heddle/api/utilities'
import { type SandboxOptions, sandbox } from '@heddle/chaincode-sandbox'
import { FakeLedger } from '../../../testkit/src/chaincode-runtime-conformance/fake-ledger.ts'
import { invocation } from '../../../testkit/src/chaincode-runtime-conformance/harness.ts'

export { FakeLedger }

/** A sandbox runtime and a temporary folder for projects. */
export class SandboxFixture implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'heddle-sandbox-'))
  readonly runtime: ChaincodeRuntime
  /** The fuel that the last invocation used, from the runtime's log. */
  fuelUsed = 0
  private projects = 0

  constructor(options: SandboxOptions = {}, mspId = 'Org1MSP') {
    const debug = (fields: { fuelUsed: number }): void => {
      this.fuelUsed = fields.fuelUsed
    }
    const logger = { child: () => ({ debug, info: silentLogger.info }) }
    this.runtime = sandbox.create(
      { mspId, environment: { clock: systemClock, logger, disk: { realPath: () => undefined } } } as unknown as PluginContext,
      options,
    ) as ChaincodeRuntime
  }

  /** Writes a new project, and returns the path of its first file. */
  write(files: Readonly<Record<string, string>>): string {
    const root = join(this.folder, `project${++this.projects}`)
    for (const [name, content] of Object.entries({ 'package.json': '{}', ...files })) {
      mkdirSync(dirname(join(root, name)), { recursive: true })
      writeFileSync(join(root, name), content)
    }
    return join(root, Object.keys(files)[0]!)
  }

  load(main: string | Readonly<Record<string, string>>): Promise<ChaincodeInstance> {
    return this.runtime.load('test', {
      kind: 'module',
      url: pathToFileURL(typeof main === 'string' ? main : this.write(main)).href,
    })
  }

  /** Loads a chaincode that runs its first argument as the body of an async function of `stub` and `require`. */
  interpreter(): Promise<ChaincodeInstance> {
    const main = `require('crypto'), require('util')
      const AsyncFunction = (async () => {}).constructor
      module.exports = async (stub) => String(await new AsyncFunction('stub', 'require', stub.getArgs()[0])(stub, require))`
    return this.load({ 'index.js': main })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.runtime.stop()
    rmSync(this.folder, { recursive: true, force: true })
  }
}

export async function invoke(
  chaincode: ChaincodeInstance,
  args: readonly string[],
  ledger: LedgerAccess = new FakeLedger(),
  given: Partial<Invocation> = {},
) {
  const response = await chaincode.invoke(invocation(args, { txId: 'tx', ...given }), ledger, new AbortController().signal)
  return { ...response, text: Buffer.from(response.payload).toString() }
}
