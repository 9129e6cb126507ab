import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { exec } from '../../../scripts/image/engines.ts'
import { installOnce } from './install.ts'

const REPOSITORY = resolve(import.meta.dirname, '../../..')

export interface Release {
  readonly version: string
  readonly commit: string
}

/** The upgrade tests start from this release, and the nightly benchmark compares with it. Change it after each release. */
export const LAST_RELEASE: Release = { version: '0.5.0', commit: '465f6554815a19cfbdddc437a2f001cf03c6ff0c' }
/** Their nodes no longer run beside those of this checkout, but their data must open. */
export const EARLIER_RELEASES: readonly Release[] = [{ version: '0.4.0', commit: '37bf86a290ac841adb74b79586ed438f5ea99385' }]

/**
 * Writes the sources of a release into a folder.
 *
 * @throws Error if the clone lacks that commit
 */
export function checkOutRelease(folder: string, { version, commit } = LAST_RELEASE): void {
  if (spawnSync('git', ['-C', REPOSITORY, 'cat-file', '-e', commit]).status !== 0)
    throw new Error(
      `release ${version} is built from commit ${commit}, which Git does not find in ${REPOSITORY}. Use a clone with the whole history: ` +
        'run `git fetch --unshallow`, or give actions/checkout `fetch-depth: 0`',
    )
  // A repository of its own leaves the clone's index and list of worktrees alone, and lets the benchmark name the commit.
  exec('git', ['init', '--quiet', folder])
  exec('git', ['-C', folder, 'config', 'receive.shallowUpdate', 'true'])
  exec('git', ['-C', REPOSITORY, 'push', '--quiet', '--no-verify', folder, `${commit}:refs/tags/v${version}`])
  exec('git', ['-C', folder, 'checkout', '--quiet', '--detach', commit])
}

/** Returns a built checkout of a release, with the dependencies of its own lockfile. Only the first call in a clone builds it. */
export function builtRelease(release = LAST_RELEASE): string {
  const cache = join(REPOSITORY, '.cache')
  mkdirSync(cache, { recursive: true })
  const folder = join(cache, `release-${release.commit.slice(0, 8)}`)
  const stamp = join(folder, '.complete')
  installOnce(
    folder,
    () => existsSync(stamp),
    () => {
      process.stderr.write(`building release ${release.version} in ${folder}\n`)
      rmSync(folder, { recursive: true, force: true })
      checkOutRelease(folder, release)
      exec(process.execPath, [join(folder, 'scripts/run.mjs'), 'build'])
      writeFileSync(stamp, '')
    },
  )
  return folder
}
