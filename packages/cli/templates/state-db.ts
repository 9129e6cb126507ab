import { compareUtf8 } from '@heddle/api/ledger'
import {
  definePlugin,
  type Height,
  type KeyedValue,
  type StateDB,
  StateError,
  type StateSnapshot,
  type StateWrite,
  type VersionedValue,
} from '@heddle/api/state-db'

type Spaces = Map<string, Map<string, VersionedValue>>

class View implements StateSnapshot {
  readonly spaces: Spaces
  height: Height | undefined
  private released = false

  constructor(spaces: Spaces, height: Height | undefined) {
    this.spaces = spaces
    this.height = height
  }

  get(namespace: string, key: string): VersionedValue | undefined {
    if (this.released) throw new StateError('STATE_SNAPSHOT_RELEASED', 'the snapshot was released')
    return this.spaces.get(namespace)?.get(key)
  }

  getMany(namespace: string, keys: readonly string[]): (VersionedValue | undefined)[] {
    return keys.map((key) => this.get(namespace, key))
  }

  range(namespace: string, start: string, end: string) {
    const found: KeyedValue[] = [...(this.spaces.get(namespace) ?? [])]
      .filter(([key]) => compareUtf8(key, start) >= 0 && (end === '' || compareUtf8(key, end) < 0))
      .sort(([a], [b]) => compareUtf8(a, b))
      .map(([key, value]) => ({ key, ...value }))
    return {
      next: (count: number) => found.splice(0, count),
      close: () => {
        found.length = 0
      },
    }
  }

  release(): void {
    this.released = true
  }
}

class MapState extends View implements StateDB {
  readonly capabilities = { durable: false, snapshot: true, richQuery: false }

  async open(): Promise<void> {}
  async close(): Promise<void> {}

  savePoint(): Height | undefined {
    return this.height
  }

  snapshot(): StateSnapshot {
    return new View(new Map([...this.spaces].map(([name, keys]) => [name, new Map(keys)])), this.height)
  }

  commit(writes: readonly StateWrite[], savePoint: Height): void {
    const { blockNumber, txNumber } = this.height ?? { blockNumber: -1, txNumber: -1 }
    if (savePoint.blockNumber < blockNumber || (savePoint.blockNumber === blockNumber && savePoint.txNumber <= txNumber))
      throw new StateError('STATE_DB_NOT_ASCENDING', `block ${savePoint.blockNumber} does not follow ${blockNumber}`)
    for (const { namespace, key, value, metadata, version } of writes) {
      const keys = this.spaces.get(namespace) ?? new Map<string, VersionedValue>()
      this.spaces.set(namespace, keys)
      // Copy the bytes, because the caller may reuse its buffers.
      if (value === undefined) keys.delete(key)
      else keys.set(key, { value: value.slice(), metadata: metadata?.slice(), version })
    }
    this.height = savePoint
  }

  async *entries() {
    for (const namespace of [...this.spaces.keys()].sort(compareUtf8)) {
      const all = this.range(namespace, '', '').next(Number.POSITIVE_INFINITY)
      for (const entry of all) yield { namespace, ...entry }
    }
  }
}

export default definePlugin({
  name: 'PLUGIN_NAME',
  provides: 'stateDb',
  capabilities: { durable: false, snapshot: true, richQuery: false },
  create: () => ({ open: async () => new MapState(new Map(), undefined), close: async () => {} }),
})
