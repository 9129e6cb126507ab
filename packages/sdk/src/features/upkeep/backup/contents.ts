/** What a backup says about itself. */
export interface BackupInfo {
  readonly network: string
  readonly node: string
  readonly role: 'peer' | 'orderer'
  readonly mspId: string
  /** In ISO 8601. */
  readonly createdAt: string
  /** Whether the backup contains the node's `msp` and `tls` folders, with their private keys. */
  readonly hasKeys: boolean
  readonly channels: readonly BackedUpChannel[]
}

/** A channel in a backup. `height` is the number of its blocks, including pruned ones. */
export interface BackedUpChannel {
  readonly name: string
  readonly height: number
  /** In hex. It is absent if the peer started from a snapshot, and its machine does not have the genesis block. */
  readonly genesisHash?: string
}

/** A file of a backup. Its content must be read before the next file is requested. */
export interface BackupFile {
  /** Relative to the node's folder, and separated by `/`. */
  readonly path: string
  readonly size: number
  readonly content: AsyncIterable<Uint8Array>
}

/**
 * The files that a backup may contain. State, history and indexes are derived from them when the node starts. The logs of consensus
 * plugins are left out on purpose: an old log would let an orderer contradict its later votes.
 */
const PATHS: readonly RegExp[] = [
  /^joined\/[^/]+\.(block|join|snap|left)$/,
  /^ledgers\/[^/]+\/blocks\/(blocks-\d{6,}|chain-start)$/,
  /^ledgers\/[^/]+\/private\/\d+\.private$/,
  /^ledgers\/[^/]+\/base\/\d+\/[^/]+$/,
  /^ledgers\/[^/]+\/(trusted-msps|scrub)\.json$/,
  /^chaincodes\/[0-9a-f]{64}\.tar\.gz$/,
  /^services\/[^/]+@[^/]+\.json$/,
  /^state-owner$/,
  /^chaincode-settings\.json$/,
  // Nothing reads this file any more, but a backup of release 0.3 may contain it.
  /^private\/values$/,
  /^(msp|tls|renewed)\/.+$/,
]

/** Returns whether a backup may contain a file. This excludes every path that leads out of the node's folder. */
export function isBackupPath(path: string): boolean {
  const isPlain = path.split('/').every((name) => name !== '.' && name !== '..' && /^[^\\:\p{Cc}]+$/u.test(name))
  return isPlain && PATHS.some((pattern) => pattern.test(path))
}

/** The first entry of an archive, and the format that it names. */
export const MANIFEST = 'manifest.json'
export const FORMAT = 'heddle-backup'

/** Whether a file begins as a backup does. A tar header has 512 bytes, and starts with the name of its entry. */
export function isBackup(content: Buffer): boolean {
  return content.toString('latin1', 0, MANIFEST.length) === MANIFEST && content.subarray(512, 1024).includes(`"${FORMAT}"`)
}
