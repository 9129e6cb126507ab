// `ctx.stub` is Fabric's API, with Fabric's results. These checks refuse what would make the rest of a typed contract wrong.

import { Calls } from '../calls/calls.ts'
import type { TableDefinition } from '../tables/table.ts'
import { textOf } from '../values/json.ts'
import type { Stub } from './stub.ts'
import type { Transaction } from './transaction.ts'

type Check = (...args: never[]) => void
type Value = string | Uint8Array

const PRIVATE_READS = /^get(Multiple)?PrivateData($|By|Query)/

/** Adds values in the order of the calls, since the order of their answers may differ between endorsers. */
function addToSalts(transaction: Transaction, read: Promise<Uint8Array | Uint8Array[]>): void {
  const values = read.catch(() => [])
  void transaction.read(async () => {
    for (const value of [await values].flat()) transaction.salts.add(textOf(value))
  })
}

/** Returns the stub for the contract's own code. */
export function checkedStub(transaction: Transaction, tables: Readonly<Record<string, TableDefinition>> = {}): Stub {
  const { stub, disclosure } = transaction
  const calls = new Calls(transaction)
  const fail = (problem: string) => transaction.fail(new Error(problem))
  const read = (key: string, collection?: string): void => {
    if (transaction.written(collection).has(key)) throw transaction.mixedAccess()
  }
  const readAll = (keys: string[], collection?: string): void => {
    if (Array.isArray(keys)) for (const key of keys) read(key, collection)
  }
  const change = (): void => {
    transaction.checkWritable()
    transaction.hasWritten = true
  }
  const write = (key: string, collection?: string, value?: Value, isPurge = false): void => {
    read(key, collection)
    change()
    transaction.noteStubWrite(key, collection, Boolean(value?.length), isPurge)
  }
  const setPolicy = (key: string, collection?: string): void => {
    change()
    transaction.notePolicy(
      key,
      collection,
      () => new Error('a key policy has no effect on a key without a value; write it first'),
    )
  }
  const readUnchecked = (what: string): void => {
    transaction.uncheckedRead ??= what
  }
  const checks: Readonly<Record<string, Check>> = {
    getState: (key: string) => read(key),
    getMultipleStates: (keys: string[]) => readAll(keys),
    getPrivateData: (collection: string, key: string) => read(key, collection),
    getPrivateDataHash: (collection: string, key: string) => read(key, collection),
    getMultiplePrivateData: (collection: string, keys: string[]) => readAll(keys, collection),
    getStateByPartialCompositeKey(type: string, attributes: string[]) {
      const prefix = stub.createCompositeKey(type, attributes)
      for (const key of transaction.written().keys()) if (key.startsWith(prefix)) read(key)
    },
    putState(key: string, value: Value) {
      const [start, table = ''] = String(key).split('\0', 2)
      if (start === '' && Object.hasOwn(tables, table) && Object.keys(tables[table]!.indexes ?? {}).length > 0)
        throw fail(`ctx.stub would not update the indexes of table ${table}; write its records through ctx.tables`)
      write(key, undefined, value)
      if (value) disclosure.published.push(value)
    },
    deleteState: (key: string) => write(key),
    putPrivateData: (collection: string, key: string, value: Value) => write(key, collection, value),
    deletePrivateData: (collection: string, key: string) => write(key, collection),
    purgePrivateData: (collection: string, key: string) => write(key, collection, undefined, true),
    setStateValidationParameter: (key: string) => setPolicy(key),
    setPrivateDataValidationParameter: (collection: string, key: string) => setPolicy(key, collection),
    getQueryResult: () => readUnchecked('a rich query'),
    getHistoryForKey: () => readUnchecked('the history of a key'),
    setEvent(_name: string, payload: Value) {
      transaction.checkWritable()
      // The events of several calls are joined as JSON.
      if (transaction.isCalled) throw fail('a contract that another one has called must use ctx.emit instead of stub.setEvent')
      transaction.hasStubEvent = true
      if (payload) disclosure.published.push(payload)
    },
  }
  return new Proxy(stub, {
    get(_, name) {
      if (name === 'invokeChaincode') return calls.untyped.bind(calls)
      const member = Reflect.get(stub, name)
      if (typeof member !== 'function' || name === 'constructor') return member
      return (...args: never[]) => {
        disclosure.hasTouched ||= String(name).includes('PrivateData')
        disclosure.hasRead ||= PRIVATE_READS.test(String(name))
        if (Object.hasOwn(checks, name)) checks[name as string]!(...args)
        const result = member.apply(stub, args)
        if (name === 'getPrivateData' || name === 'getMultiplePrivateData') addToSalts(transaction, result)
        return result
      }
    },
  })
}
