import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import { sha256Hex } from '@heddle/api/model'
import { type Disk, readFile } from '@heddle/api/utilities'

const FOLDER = 'chaincodes'
const SUFFIX = '.tar.gz'
const NAME = /^[0-9a-f]{64}\.tar\.gz$/

/** Stores the installed packages of a peer as files on its disk, named by the SHA-256 of their bytes in hex. */
export class PackageStore {
  private readonly disk: Disk

  constructor(disk: Disk) {
    this.disk = disk
  }

  async list(): Promise<readonly string[]> {
    const names = await this.disk.list(FOLDER)
    return names.filter((name) => NAME.test(name)).map((name) => name.slice(0, -SUFFIX.length))
  }

  /** Resolves when the package is durable. */
  put(hash: string, bytes: Uint8Array): Promise<void> {
    return writeAtomic(this.disk, `${FOLDER}/${hash}${SUFFIX}`, bytes)
  }

  /** Returns undefined if the package is missing or does not match its hash. */
  async get(hash: string): Promise<Uint8Array | undefined> {
    const path = `${FOLDER}/${hash}${SUFFIX}`
    if (!(await this.disk.exists(path))) return undefined
    const bytes = await readFile(this.disk, path)
    return sha256Hex(bytes) === hash ? bytes : undefined
  }
}
