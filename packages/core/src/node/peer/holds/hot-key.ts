/** A key of the public state or of a collection. */
export interface KeyView {
  readonly chaincode: string
  readonly collection?: string
  /** In a composite key, U+0000 precedes the object type and follows each part. For a collection it is the hex hash, unless the key is known. */
  readonly key: string
  /** Present if `key` is a hash. */
  readonly isHash?: true
}

/** A key for which proposals have waited at a peer's gateway. A write of it is in a block, so readers of blocks know the key. */
export interface HotKey extends KeyView {
  readonly waits: number
}
