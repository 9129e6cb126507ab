import type { StateDB } from '@heddle/api/state-db'

/** Returns a wrapper that adds up the bytes that each chaincode writes. Every member other than `commit` is forwarded. */
export function meterWrites(bytesByChaincode: Map<string, number>) {
  return (db: StateDB): Partial<StateDB> => ({
    async commit(writes, savePoint) {
      await db.commit(writes, savePoint)
      for (const { namespace, value } of writes)
        bytesByChaincode.set(namespace, (bytesByChaincode.get(namespace) ?? 0) + (value?.length ?? 0))
    },
  })
}
