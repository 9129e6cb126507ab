import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type Browser, chromium } from 'playwright-core'
import { installDebianPackages } from '../system/support/install.ts'

/** Without these, Chromium tries to reach Google's servers. */
const OFFLINE = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--disable-quic',
  '--disable-gpu',
]

/** Vitest's global setup. Test files run in parallel, so one could otherwise start a Chromium that another is still installing. */
export function setup(): void {
  installedChromium()
}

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
  if (findChromium() === undefined && process.getuid?.() === 0 && existsSync('/etc/debian_version'))
    installDebianPackages('chromium', 'fonts-liberation')
  const path = findChromium()
  if (path === undefined) throw new Error('Chromium was not found: install it, or set HEDDLE_CHROMIUM to its path')
  return path
}
