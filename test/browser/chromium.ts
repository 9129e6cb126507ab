import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type Browser, chromium } from 'playwright-core'

/** Without these, Chromium tries to reach Google's servers. */
const OFFLINE = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--disable-quic',
  '--disable-gpu',
]

export function launchChromium(): Promise<Browser> {
  return chromium.launch({ executablePath: installedChromium(), args: OFFLINE })
}

function findChromium(): string | undefined {
  const folders = (process.env.PATH ?? '').split(delimiter)
  const names = ['chromium', 'chromium-browser', 'google-chrome']
  return process.env.HEDDLE_CHROMIUM ?? names.flatMap((name) => folders.map((folder) => join(folder, name))).find(existsSync)
}

/** Returns the path of Chromium. As root on Debian, as in CI, it installs the package if necessary. */
function installedChromium(): string {
  if (findChromium() === undefined && process.getuid?.() === 0 && existsSync('/etc/debian_version')) {
    const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' }
    for (const args of [['update'], ['install', '-y', '--no-install-recommends', 'chromium', 'fonts-liberation']])
      execFileSync('apt-get', ['-qq', ...args], { env })
  }
  const path = findChromium()
  if (path === undefined) throw new Error('Chromium was not found: install it, or set HEDDLE_CHROMIUM to its path')
  return path
}
