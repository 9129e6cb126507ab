import { type Disk, durableMarkPath } from '@heddle/api/utilities'
import { CaServiceError } from '../errors.ts'
import { COMPACTION_BATCH_SIZE, COMPACTION_THRESHOLD_BYTES } from '../limits.ts'
import { Journal, MAX_FRAME_BYTES } from './journal.ts'
import type { CertificateEntry, Change, Identity } from './records.ts'

/** The name of the journal on the service's disk. */
export const REGISTRY_FILE = 'register'

/**
 * The registered identities and issued certificates, held in memory and backed by a journal. A change applies in memory
 * immediately, so that concurrent requests cannot both consume the same enrollment or name, and is acknowledged once it
 * is durable. After a failed write, the registry rejects all changes.
 */
export class Registry {
  readonly identities = new Map<string, Identity>()
  readonly affiliations = new Set<string>()
  /** By authority key identifier and serial number. */
  private readonly issued = new Map<string, CertificateEntry>()
  /** Certificates by identity. */
  private readonly owners = new Map<string, Set<CertificateEntry>>()
  private readonly lists = new Map<string, number>()
  private journal!: Journal
  private waiting: Change[] = []
  private flushing: Promise<void> | undefined
  private writeError: CaServiceError | undefined
  private revoked = 0
  private readonly failure = Promise.withResolvers<never>()
  /** Certificates whose PEM text is not yet in the journal. */
  private readonly unwritten = new Map<CertificateEntry, string>()

  private constructor() {
    // Observing `failed` is optional, because each failed change rejects too.
    this.failure.promise.catch(() => {})
  }

  /**
   * Opens the registry on a disk, creating it if necessary.
   *
   * @throws CaServiceError CA_SERVICE_REGISTER_CORRUPT
   */
  static async open(disk: Disk): Promise<Registry> {
    if (!(await disk.exists(REGISTRY_FILE))) await install(disk, await Journal.create(disk, `${REGISTRY_FILE}.new`))
    const { registry, live } = await Registry.load(disk)
    return registry.journal.size - live > COMPACTION_THRESHOLD_BYTES ? registry.compacted(disk) : registry
  }

  /** Also returns the number of bytes in the journal that are not obsolete. */
  private static async load(disk: Disk): Promise<{ readonly registry: Registry; readonly live: number }> {
    const registry = new Registry()
    let live = 0
    registry.journal = await Journal.open(disk, REGISTRY_FILE, ({ offset, payload }) => {
      live += registry.replay(offset, payload)
    })
    return { registry, live }
  }

  /**
   * Returns the certificates in a registry without modifying it.
   *
   * @throws CaServiceError CA_SERVICE_REGISTER_CORRUPT
   */
  static async readCertificates(disk: Disk): Promise<readonly CertificateEntry[]> {
    if (!(await disk.exists(REGISTRY_FILE))) return []
    const registry = new Registry()
    const journal = await Journal.open(disk, REGISTRY_FILE, ({ offset, payload }) => registry.replay(offset, payload), true)
    await journal.close()
    return [...registry.certificates]
  }

  /** Rejects when a change could not be written. */
  get failed(): Promise<never> {
    return this.failure.promise
  }

  certificate(aki: string, serial: string): CertificateEntry | undefined {
    return this.issued.get(`${aki}/${serial}`)
  }

  certificatesOf(id: string): readonly CertificateEntry[] {
    return [...(this.owners.get(id) ?? [])]
  }

  get certificates(): Iterable<CertificateEntry> {
    return this.issued.values()
  }

  get certificateCount(): number {
    return this.issued.size
  }

  async pem(entry: CertificateEntry): Promise<string> {
    const pending = this.unwritten.get(entry)
    if (pending !== undefined) return pending
    // The PEM text is stored as a JSON string.
    const text = Buffer.from(await this.journal.read(entry.offset, entry.length)).toString('utf8')
    return JSON.parse(text) as string
  }

  /** Returns the next CRL number of a CA. */
  nextList(aki: string): number {
    return (this.lists.get(aki) ?? 0) + 1
  }

  /** The number of revocations applied since the registry was opened, including those replayed from the journal. */
  get revocations(): number {
    return this.revoked
  }

  /**
   * Applies changes atomically and resolves when they are durable.
   *
   * @throws CaServiceError CA_SERVICE_REGISTER_FAILED
   */
  async change(...changes: readonly Change[]): Promise<void> {
    if (this.writeError !== undefined) throw this.writeError
    for (const change of changes) this.apply(change, undefined)
    for (const change of changes) this.waiting.push(change)
    // A running flush may have started without these changes. The next one includes them.
    if (this.flushing !== undefined) await this.flushing.catch(() => {})
    if (this.writeError !== undefined) throw this.writeError
    if (this.waiting.length > 0) this.flushing ??= this.flush()
    await this.flushing
  }

  async close(): Promise<void> {
    await this.flushing?.catch(() => {})
    await this.journal.close()
  }

  private async flush(): Promise<void> {
    // Lets changes from the same tick share a frame.
    await Promise.resolve()
    const changes = this.waiting
    this.waiting = []
    try {
      const { payload, positions } = encode(changes)
      if (payload.length > MAX_FRAME_BYTES) throw new Error('the changes are too large')
      const offset = await this.journal.append(payload)
      for (const { change, start, length } of positions) this.settle(change, offset + start, length)
    } catch (cause) {
      const message = `failed to write the registry: ${(cause as Error).message}`
      this.writeError = new CaServiceError('CA_SERVICE_REGISTER_FAILED', message, {}, { cause })
      this.failure.reject(this.writeError)
      throw this.writeError
    } finally {
      this.flushing = undefined
    }
  }

  private settle({ aki, serial }: { readonly aki: string; readonly serial: string }, offset: number, length: number): void {
    const entry = this.certificate(aki, serial)
    if (entry === undefined) return
    entry.offset = offset
    entry.length = length
    this.unwritten.delete(entry)
  }

  /** Applies a frame and returns the number of its bytes that stay live. */
  private replay(offset: number, payload: Uint8Array): number {
    let changes: readonly Change[]
    try {
      changes = JSON.parse(Buffer.from(payload).toString('utf8')) as readonly Change[]
    } catch (cause) {
      throw new CaServiceError('CA_SERVICE_REGISTER_CORRUPT', 'a registry frame is not JSON', { offset }, { cause })
    }
    const written = encode(changes)
    // Re-encoding must give identical bytes, which is how the positions of the PEM texts are found.
    if (Buffer.compare(written.payload, payload) !== 0)
      throw new CaServiceError('CA_SERVICE_REGISTER_CORRUPT', 'a registry frame has an unexpected encoding', {
        offset,
      })
    const positions = new Map(written.positions.map(({ change, start, length }) => [change as Change, { start, length }]))
    let live = 0
    for (const change of changes) {
      const at = positions.get(change)
      this.apply(change, at === undefined ? undefined : { offset: offset + at.start, length: at.length })
      if (change.t === 'certificate') live += at?.length ?? 0
    }
    return live
  }

  private apply(change: Change, at: { readonly offset: number; readonly length: number } | undefined): void {
    switch (change.t) {
      case 'identity':
        this.identities.set(change.v.id, change.v)
        break
      case 'identity-':
        this.identities.delete(change.id)
        break
      case 'affiliation':
        this.affiliations.add(change.name)
        break
      case 'affiliation-':
        this.affiliations.delete(change.name)
        break
      case 'certificate': {
        const { serial, aki, id, notAfter } = change
        const entry: CertificateEntry = {
          serial,
          aki,
          id,
          notAfter,
          revokedAt: undefined,
          reason: 0,
          offset: 0,
          length: 0,
          ...at,
        }
        this.issued.set(`${aki}/${serial}`, entry)
        const own = this.owners.get(id) ?? new Set()
        this.owners.set(id, own.add(entry))
        if (at === undefined) this.unwritten.set(entry, change.pem)
        break
      }
      case 'revoked': {
        const entry = this.certificate(change.aki, change.serial)
        if (entry === undefined) break
        this.revoked++
        entry.revokedAt = change.at
        entry.reason = change.reason
        break
      }
      case 'list':
        this.lists.set(change.aki, change.number)
    }
  }

  /** Rewrites the journal without obsolete changes. The old file stays in place until the new one is complete. */
  private async compacted(disk: Disk): Promise<Registry> {
    const compact = new Registry()
    compact.journal = await Journal.create(disk, `${REGISTRY_FILE}.new`)
    const changes = this.changes()
    for (;;) {
      const batch: Change[] = []
      for (let next = await changes.next(); next.done !== true; next = await changes.next()) {
        batch.push(next.value)
        if (batch.length === COMPACTION_BATCH_SIZE) break
      }
      if (batch.length === 0) break
      await compact.change(...batch)
    }
    await this.close()
    await install(disk, compact.journal)
    return (await Registry.load(disk)).registry
  }

  private async *changes(): AsyncGenerator<Change, void> {
    for (const v of this.identities.values()) yield { t: 'identity', v }
    for (const name of this.affiliations) yield { t: 'affiliation', name }
    for (const entry of this.issued.values()) {
      const { serial, aki, id, notAfter, revokedAt, reason } = entry
      yield { t: 'certificate', serial, aki, id, notAfter, pem: await this.pem(entry) }
      if (revokedAt !== undefined) yield { t: 'revoked', serial, aki, at: revokedAt, reason }
    }
    for (const [aki, number] of this.lists) yield { t: 'list', aki, number }
  }
}

async function install(disk: Disk, journal: Journal): Promise<void> {
  await journal.sync()
  await journal.close()
  await disk.remove(durableMarkPath(REGISTRY_FILE))
  await disk.syncFolder('')
  await disk.rename(`${REGISTRY_FILE}.new`, REGISTRY_FILE)
  await disk.syncFolder('')
}

type Certificate = Extract<Change, { t: 'certificate' }>

/** Encodes a frame and returns the positions of the PEM texts (as JSON strings) in it. */
function encode(changes: readonly Change[]): {
  readonly payload: Uint8Array
  readonly positions: readonly { readonly change: Certificate; readonly start: number; readonly length: number }[]
} {
  const positions: { change: Certificate; start: number; length: number }[] = []
  const chunks: Buffer[] = []
  let size = 0
  const add = (text: string): number => {
    const bytes = Buffer.from(text)
    chunks.push(bytes)
    size += bytes.length
    return bytes.length
  }
  changes.forEach((change, index) => {
    add(index === 0 ? '[' : ',')
    if (change.t === 'certificate') {
      // `pem` is the last property, so its position follows from the length of the rest.
      const { pem, ...rest } = change
      const text = JSON.stringify(pem)
      add(`${JSON.stringify(rest).slice(0, -1)},"pem":`)
      const start = size
      positions.push({ change, start, length: add(text) })
      add('}')
    } else add(JSON.stringify(change))
  })
  add(changes.length === 0 ? '[]' : ']')
  return { payload: Buffer.concat(chunks), positions }
}
