import { createHash } from 'node:crypto'
import { rest, type ServerOptions } from '@heddle/rest'
import { type ChaincodeStub, defineChaincode, type NetworkOptions } from '@heddle/sdk'

export const hooks: {
  /** Runs between the read and the write of `add`. */
  afterRead?: ((stub: ChaincodeStub) => Promise<void>) | undefined
  /** What the chaincode returns as the metadata of a contract. */
  metadata?: string | undefined
} = {}

export const counter = defineChaincode({
  async add(stub, key = '', amount = '1') {
    const value = Number(Buffer.from(await stub.getState(key)).toString()) + Number(amount)
    await hooks.afterRead?.(stub)
    await stub.putState(key, `${value}`)
    stub.setEvent('added', JSON.stringify({ key, value }))
    return `${value}`
  },
  get: (stub, key = '') => stub.getState(key),
  put: (stub, key = '', value = '') => stub.putState(key, value),
  echo: (stub) => stub.getBufferArgs()[1],
  announce: (stub, payload = '') => stub.setEvent('announced', payload),
  quote: (stub, key = '') => stub.putPrivateData('prices', key, stub.getTransient().get('price')!),
  blob: (_stub, bytes = '') => 'x'.repeat(Number(bytes)),
  'org.hyperledger.fabric:GetMetadata': () => hooks.metadata,
  fail: () => Promise.reject(new Error('against the rules')),
})

export const tokenOf = (identity: string): string => `the-token-of-${identity}`
export const tokens = ['client', 'admin', 'Org2/client', 'Org2/admin'].map((identity) => ({
  identity,
  sha256: createHash('sha256').update(tokenOf(identity)).digest('hex'),
}))

export function definition(options: ServerOptions = { tokens }): NetworkOptions {
  return {
    organizations: ['Org1', 'Org2'],
    base: import.meta.url,
    chaincodes: {
      counter: {
        chaincode: counter,
        collections: [
          { name: 'prices', policy: "OR('Org1MSP.member')", endorsementPolicy: { signaturePolicy: "OR('Org1MSP.peer')" } },
        ],
      },
    },
    peerServices: { rest: { ...rest({ port: 0, ...options }), peers: ['peer0.org1'] } },
  }
}

export interface Request {
  readonly as?: string
  readonly body?: unknown
  readonly headers?: Readonly<Record<string, string>>
  readonly signal?: AbortSignal
}

export function send(url: string, { as = 'client', body, headers, signal }: Request = {}): Promise<Response> {
  return fetch(url, {
    ...(body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }),
    ...(signal === undefined ? {} : { signal }),
    headers: {
      authorization: `Bearer ${tokenOf(as)}`,
      ...(body === undefined ? {} : { 'content-type': 'application/json' }),
      ...headers,
    },
  })
}

export async function call(url: string, request?: Request) {
  const response = await send(url, request)
  // biome-ignore lint/suspicious/noExplicitAny: the tests check the shape.
  return { status: response.status, headers: response.headers, body: (await response.json()) as any }
}
