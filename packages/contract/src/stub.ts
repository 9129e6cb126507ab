/** The part of the chaincode stub that is the same in Heddle and in fabric-shim 2.2 to 2.5. Cast it to either's own type for the rest. */
export interface Stub {
  getStringArgs(): string[]
  getTxID(): string
  getChannelID(): string
  getMspID(): string
  getCreator(): { mspid: string; idBytes: Uint8Array }
  getTransient(): Map<string, Uint8Array>
  getTxTimestamp(): { seconds: unknown; nanos: number }
  createCompositeKey(objectType: string, attributes: string[]): string
  getState(key: string): Promise<Uint8Array>
  putState(key: string, value: Uint8Array): Promise<void>
  deleteState(key: string): Promise<void>
  setStateValidationParameter(key: string, policy: Uint8Array): Promise<void>
  getStateByRange(startKey: string, endKey: string): AsyncIterable<{ key: string; value: Uint8Array }>
  getStateByPartialCompositeKey(objectType: string, attributes: string[]): ReturnType<Stub['getStateByRange']>
  getStateByPartialCompositeKeyWithPagination(
    objectType: string,
    attributes: string[],
    pageSize: number,
    bookmark?: string,
  ): ReturnType<Stub['getStateByRange']>
  getQueryResult(query: string): ReturnType<Stub['getStateByRange']>
  getHistoryForKey(
    key: string,
  ): AsyncIterable<{ txId: string; isDelete: boolean; value: Uint8Array; timestamp: ReturnType<Stub['getTxTimestamp']> }>
  getPrivateData(collection: string, key: string): Promise<Uint8Array>
  getPrivateDataHash(collection: string, key: string): Promise<Uint8Array>
  putPrivateData(collection: string, key: string, value: Uint8Array): Promise<void>
  deletePrivateData(collection: string, key: string): Promise<void>
  /** Needs fabric-shim 2.5. */
  purgePrivateData(collection: string, key: string): Promise<void>
  setPrivateDataValidationParameter(collection: string, key: string, policy: Uint8Array): Promise<void>
  getPrivateDataByPartialCompositeKey(
    collection: string,
    objectType: string,
    attributes: string[],
  ): ReturnType<Stub['getStateByRange']>
  invokeChaincode(
    name: string,
    args: string[],
    channel: string,
  ): Promise<{ status: number; message?: string; payload?: Uint8Array }>
  setEvent(name: string, payload: Uint8Array): void
}

/** Converts a timestamp, whose seconds are a number or a Long. */
export function dateOf({ seconds, nanos }: ReturnType<Stub['getTxTimestamp']>): Date {
  return new Date(Number(String(seconds)) * 1000 + Math.floor(nanos / 1e6))
}
