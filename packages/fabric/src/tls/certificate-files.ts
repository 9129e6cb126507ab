import { createPrivateKey, createPublicKey, X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { decodePem } from '@heddle/api/utilities'
import { readRenewed, writeFileAtomic, writeRenewed } from '@heddle/sdk/host'
import { ServiceError } from '../errors.ts'

/** A node's key and certificate, in PEM. */
export interface KeyPair {
  readonly key: string
  readonly certificate: string
}

/** A folder with `ca.crt`, `server.crt` and `server.key`, as used by Fabric nodes. */
export class CertificateFiles {
  private readonly folder: string

  constructor(folder: string) {
    this.folder = folder
  }

  /** Returns undefined if a file is missing, or if an interrupted renewal left a key and certificate that do not match. */
  async read(): Promise<KeyPair | undefined> {
    const [key, certificate] = await Promise.all([this.file('server.key'), this.file('server.crt')])
    const renewed = await readRenewed(this.folder, certificate ?? '')
    if (renewed !== undefined || key === undefined || certificate === undefined) return renewed
    try {
      const belongs = createPublicKey(createPrivateKey(key)).equals(new X509Certificate(certificate).publicKey)
      return belongs ? { key, certificate } : undefined
    } catch (cause) {
      throw this.unusable(cause)
    }
  }

  /** Returns whether a certificate was issued by the CA and covers all hosts. */
  fits(certificate: string, hosts: readonly string[], authority: string | undefined): boolean {
    const parsed = new X509Certificate(certificate)
    if (authority !== undefined && !parsed.verify(new X509Certificate(authority).publicKey)) return false
    return hosts.every((host) => (isAddress(host) ? parsed.checkIP(host) : parsed.checkHost(host)) !== undefined)
  }

  async write({ key, certificate }: KeyPair, authority: string | undefined): Promise<void> {
    if (await writeRenewed(this.folder, (await this.file('server.crt')) ?? '', { key, certificate })) return
    // What another CA has issued cannot be issued again from here.
    const previous = await this.read().catch(() => undefined)
    if (previous !== undefined && !this.fits(previous.certificate, [], authority)) {
      await writeFileAtomic(join(this.folder, 'server.key.replaced'), previous.key, 0o600)
      await writeFileAtomic(join(this.folder, 'server.crt.replaced'), previous.certificate)
    }
    if (authority !== undefined) await writeFileAtomic(join(this.folder, 'ca.crt'), authority)
    await writeFileAtomic(join(this.folder, 'server.key'), key, 0o600)
    await writeFileAtomic(join(this.folder, 'server.crt'), certificate)
  }

  private async file(name: string): Promise<string | undefined> {
    try {
      return decodePem(await readFile(join(this.folder, name)))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      throw this.unusable(error)
    }
  }

  private unusable(cause: unknown): ServiceError {
    const { folder: path } = this
    const message = `${path} cannot be used: ${(cause as Error).message}; restore it from a backup, or move it aside to have it recreated`
    return new ServiceError('SERVICE_BAD_CERTIFICATE', message, { path }, { cause })
  }
}

function isAddress(host: string): boolean {
  return /^[0-9.]+$/.test(host) || host.includes(':')
}
