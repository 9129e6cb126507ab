import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import process from 'node:process'
import { CommandError } from '../errors.ts'
import { foldersWith, readManifest } from './manifest.ts'

/** npm comes last, because its lockfile often stays behind when a project changes to another manager. */
const MANAGERS = [
  // In CI, pnpm would refuse to update its lockfile.
  { name: 'pnpm', lockfile: 'pnpm-lock.yaml', install: 'install --no-frozen-lockfile' },
  { name: 'yarn', lockfile: 'yarn.lock', install: 'install' },
  { name: 'bun', lockfile: 'bun.lock', install: 'install' },
  // With NODE_ENV=production, npm would remove the development dependencies, and this command with them.
  { name: 'npm', lockfile: 'package-lock.json', install: 'install --include=dev --no-audit --no-fund' },
] as const

/** Returns the package manager of the nearest project that names one or has a lockfile. The default is npm. */
export function packageManagerOf(folder: string): (typeof MANAGERS)[number] {
  for (const project of foldersWith('package.json', folder)) {
    const [named] = String(readManifest(project).packageManager).split('@')
    const found =
      MANAGERS.find(({ name }) => name === named) ?? MANAGERS.find(({ lockfile }) => existsSync(join(project, lockfile)))
    if (found !== undefined) return found
  }
  return MANAGERS.at(-1)!
}

/**
 * Runs a command line of a package manager, and shows all its output on standard error.
 *
 * @param command must contain no input of the user: it runs in a shell, because package managers are batch files on Windows
 * @throws CommandError COMMAND_INSTALL_FAILED
 */
export function runPackageManager(command: string, cwd: string): void {
  const { status } = spawnSync(command, { cwd, shell: true, stdio: ['inherit', process.stderr.fd, 'inherit'] })
  if (status === 0) return
  const message = `\`${command}\` failed in ${cwd}; fix the problem that it reports above, and run this command again`
  throw new CommandError('COMMAND_INSTALL_FAILED', message, { command, status })
}
