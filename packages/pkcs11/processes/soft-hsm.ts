import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

export const LIBRARY = '/usr/lib/softhsm/libsofthsm2.so'
export const PIN = '123456'

/** Installs Debian's SoftHSM if necessary, and creates tokens in a folder. The library reads that folder once, when it is loaded. */
export function createTokens(folder: string, labels: readonly string[]): void {
  if (!existsSync(LIBRARY) || spawnSync('softhsm2-util', ['--version']).status !== 0) install()
  mkdirSync(join(folder, 'tokens'))
  process.env.SOFTHSM2_CONF = join(folder, 'softhsm.conf')
  writeFileSync(process.env.SOFTHSM2_CONF, `directories.tokendir = ${join(folder, 'tokens')}\n`)
  for (const label of labels) util('--init-token', '--free', '--label', label, '--so-pin', '654321')
}

/** Imports a key file (PKCS#8 PEM) under an ID in hexadecimal. */
export function importKey(token: string, file: string, id: string): void {
  util('--import', file, '--token', token, '--label', 'imported', '--id', id)
}

function util(...args: string[]): void {
  execFileSync('softhsm2-util', [...args, '--pin', PIN], { stdio: 'pipe' })
}

function install(): void {
  process.stderr.write('hsm: installing softhsm2 with apt-get\n')
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' }
  const apt = (...args: string[]) =>
    spawnSync('apt-get', ['-qy', '-o', 'DPkg::Lock::Timeout=300', ...args], { env, encoding: 'utf8' })
  if (apt('install', 'softhsm2').status === 0) return
  // A new machine has no package lists.
  apt('update')
  const { status, stderr, error } = apt('install', 'softhsm2')
  if (status !== 0) throw new Error(`SoftHSM is missing: run \`apt-get install softhsm2\` as root\n${error?.message ?? stderr}`)
}
