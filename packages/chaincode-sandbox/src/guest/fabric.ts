// Replacements for the files of Fabric's packages that need gRPC or winston. The rest runs unchanged.

import { ChaincodeStub, KeyEndorsementPolicy } from '@heddle/chaincode-node/stub'
import { Buffer } from './buffer.ts'
import { print } from './globals.ts'
import { host } from './host.ts'

const ignore = (): void => {}

/** Returns a logger. Those of Fabric's own files, which are named after the file, print nothing. */
function getLogger(name = ''): object {
  const log = name.endsWith('.js') ? ignore : (...args: unknown[]) => print(`${name}:`, ...args)
  return { error: log, warn: log, info: log, log, debug: ignore, verbose: ignore, silly: ignore }
}

/** The exports of `lib/logger.js` in fabric-shim and fabric-contract-api. */
export const logger = { getLogger, setLevel: ignore }

/** fabric-shim's ClientIdentity. The host parses the certificate, which costs more than the rest of a typical invocation. */
class ClientIdentity {
  readonly stub: ChaincodeStub
  readonly mspId: string
  readonly idBytes: Uint8Array
  readonly id: string
  readonly attrs: Readonly<Record<string, string>>

  constructor(stub: ChaincodeStub) {
    const { mspid, idBytes } = stub.getCreator()
    const { id, attrs } = host<Pick<ClientIdentity, 'id' | 'attrs'>>('clientIdentity')
    this.stub = stub
    this.mspId = mspid
    this.idBytes = idBytes
    this.id = id
    this.attrs = attrs
  }

  getID(): string {
    return this.id
  }

  getMSPID(): string {
    return this.mspId
  }

  getIDBytes(): Uint8Array {
    return this.idBytes
  }

  getAttributeValue(name: string): string | null {
    return this.attrs[name] || null
  }

  assertAttributeValue(name: string, value: string): boolean {
    return value !== null && this.getAttributeValue(name) === value
  }
}

/** The chaincode that was passed to `shim.start` or `shim.server`. */
export let startedChaincode: unknown

/** The exports of fabric-shim. */
export const shim: Record<string, unknown> = {
  success: (payload?: unknown) => ({ status: ChaincodeStub.RESPONSE_CODE.OK, payload: payload || Buffer.alloc(0) }),
  error: (message: unknown) => ({ status: ChaincodeStub.RESPONSE_CODE.ERROR, message }),
  newLogger: (name?: string) => getLogger(name || 'shim'),
  start(chaincode: unknown): void {
    startedChaincode = chaincode
  },
  server(chaincode: unknown): object {
    startedChaincode = chaincode
    return { start: async () => {} }
  },
  ClientIdentity,
  KeyEndorsementPolicy,
  ChaincodeStub,
  Stub: ChaincodeStub,
  ChaincodeInterface: class {},
}
shim.Shim = shim
