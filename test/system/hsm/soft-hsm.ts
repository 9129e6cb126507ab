import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { installDebianPackages } from '../support/install.ts'

export const LIBRARY = '/usr/lib/softhsm/libsofthsm2.so'
export const PIN = '123456'

/** Installs Debian's SoftHSM if necessary, and creates tokens in a folder. The library reads that folder once, when it is loaded. */
export function createTokens(folder: string, labels: readonly string[]): void {
  if (!existsSync(LIBRARY) || spawnSync('softhsm2-util', ['--version']).status !== 0) installDebianPackages('softhsm2')
  mkdirSync(join(folder, 'tokens'))
  process.env.SOFTHSM2_CONF = join(folder, 'softhsm.conf')
  writeFileSync(process.env.SOFTHSM2_CONF, `directories.tokendir = ${join(folder, 'tokens')}\n`)
  for (const label of labels) util('--init-token', '--free', '--label', label, '--so-pin', '654321')
}

/** Imports a key file (PKCS#8 PEM) under an ID in hexadecimal, which other keys may have too. */
export function importKey(token: string, file: string, id: string): void {
  util('--import', file, '--token', token, '--label', 'imported', '--id', id, '--force')
}

function util(...args: string[]): void {
  execFileSync('softhsm2-util', [...args, '--pin', PIN], { stdio: 'pipe' })
}
