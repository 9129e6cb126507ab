import { createRequire } from 'node:module'
import type { Invocation } from '@heddle/api/chaincode-runtime'
import { describe, expect, it } from 'vitest'
import { ChaincodeStub } from './chaincode-stub.ts'

type Methods = Record<string, (other?: unknown) => unknown>
const requireOfShim = createRequire(createRequire(import.meta.url).resolve('fabric-shim/lib/stub.js'))
const Long = requireOfShim('long') as {
  fromNumber(value: number, unsigned: boolean): Methods
  isLong(value: unknown): boolean
}

const SECONDS = 1_700_000_000
const invocation = { timestamp: { seconds: SECONDS, nanos: 0 } } as Invocation
const ours = new ChaincodeStub(invocation, {} as never, 'Org1MSP').getTxTimestamp().seconds
const theirs = Long.fromNumber(SECONDS, true)

describe('the seconds of a timestamp behave like the Long of fabric-shim', () => {
  it.each(['toNumber', 'toInt', 'toString', 'isZero', 'isEven'])('%s', (name) => {
    expect((ours as unknown as Methods)[name]!()).toBe(theirs[name]!())
  })

  it.each(['add', 'subtract', 'multiply', 'divide', 'modulo', 'sub', 'mul', 'div', 'mod'])('%s', (name) => {
    for (const other of [1000, '7', SECONDS + 1, Long.fromNumber(3600, false)]) {
      const [mine, expected] = [(ours as unknown as Methods)[name]!(other), theirs[name]!(other)]
      expect(JSON.stringify(mine)).toBe(JSON.stringify(expected))
    }
  })

  it.each(['compare', 'equals', 'lessThan', 'greaterThanOrEqual', 'comp', 'eq', 'lt', 'lte', 'gt', 'gte'])('%s', (name) => {
    for (const other of [SECONDS - 1, SECONDS, `${SECONDS + 1}`, theirs]) {
      expect((ours as unknown as Methods)[name]!(other)).toBe(theirs[name]!(other))
    }
  })

  it('are recognized as a Long', () => {
    expect(Long.isLong(ours)).toBe(true)
    expect(String(theirs.add!(ours))).toBe(String(2 * SECONDS))
  })
})
