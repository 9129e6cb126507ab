// Text from a chaincode or another node never controls the terminal of a program that prints an error, and travels unchanged.
import { inspect } from 'node:util'
import { HeddleError } from '@heddle/api'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import { messageOf } from '@heddle/api/utilities'
import { connect } from '@heddle/client'
import { serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { expect, it } from 'vitest'
import { decodeError, encodeError } from '../packages/api/src/transport/wire-error.ts'
import { plainError, restoredError } from '../packages/chaincode-node/src/shim/ledger-messages.ts'
import { explain } from '../packages/contract/src/client/explain.ts'

const HOSTILE = 'a\u001b]0;title\u0007\u009b2J\rb\n\tc'
const ESCAPED = 'a\\u001b]0;title\\u0007\\u009b2J\\u000db\n\tc'
const CONTROL = /(?![\t\n])\p{Cc}/u

const refusal = (message: string, cause?: unknown) => new HeddleError('ORDER_FORBIDDEN', 'fix-input', message, {}, { cause })

it('escapes a message once, and keeps the exact text for other processes', () => {
  const error = refusal(HOSTILE)
  expect([error.message, refusal(error.message).message]).toEqual([ESCAPED, ESCAPED])
  const received = decodeError(encodeError(error), { to: 'orderer0', service: 'order', channel: 'main' })
  expect([received.message, messageOf(received), error.toJSON().message]).toEqual([ESCAPED, HOSTILE, HOSTILE])
  expect(messageOf(Object.assign(error, { message: 'another' }))).toBe('another')
})

it('escapes what Node prints of the causes, whatever they are', () => {
  const inner = new Error(HOSTILE)
  inner.cause = inner
  expect(inspect(refusal('failed', new Error('outer', { cause: inner })))).not.toMatch(CONTROL)
  expect(inner.message).toBe(HOSTILE)
  expect(refusal('failed', Object.freeze(new Error(HOSTILE))).message).toBe('failed')
})

it('leaves the messages that chaincode can catch and write into a block', () => {
  for (const error of [new ChaincodeError('CHAINCODE_BAD_KEY', HOSTILE), restoredError(plainError(refusal(HOSTILE)))])
    expect(error.message).toBe(HOSTILE)
  expect(new ChaincodeError('CHAINCODE_LOAD_FAILED', HOSTILE).message).toBe(ESCAPED)
})

it("does not let the sentence for a contract's error reorder a line", () => {
  const error = Object.assign(new Error('JSON'), { reason: { name: 'KeyChanged', data: { table: 'a\u202eb' } } })
  explain(error, 'JSON', 'get', false)
  expect(error.message).toContain('table a b ')
})

it("escapes a chaincode's error for clients in the process and over gRPC", async () => {
  const chaincode = defineChaincode({ fail: () => Promise.reject(new Error(HOSTILE)) })
  await using network = await createNetwork({
    organizations: ['Org1'],
    chaincodes: { shop: { chaincode } },
    log: { level: 'silent' },
  })
  await using services = await serveFabric(network, { endpoint: () => ({}) })
  using local = network.gateway('Org1')
  using remote = await connect(
    { address: services.address('peer0.org1')!, tls: false },
    { identity: network.organization('Org1').identity('client') },
  )
  for (const gateway of [local, remote])
    for (const call of ['submit', 'evaluate'] as const) {
      const error = (await gateway
        .channel('main')
        .contract('shop')
        [call]('fail')
        .catch((thrown) => thrown)) as HeddleError
      expect([error.message, messageOf(error)]).toEqual([expect.stringContaining(ESCAPED), expect.stringContaining(HOSTILE)])
      expect(inspect(error, { depth: null })).not.toMatch(CONTROL)
      expect(error.data.details).toMatchObject([{ message: expect.stringContaining(HOSTILE) }])
    }
})
