import { existsSync, globSync } from 'node:fs'
import { mkdir, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { ignoreDataFolder } from '@heddle/sdk/host'
import { takeLock } from '@heddle/storage'
import { CommandError } from '../errors.ts'
import { CLIENT_CONFIG_FILE } from './client-config.ts'

/** What a network leaves in its folder. Nothing else is touched, because the folder may be the user's own, such as a clone of Fabric's samples. */
const LEFTOVERS = ['organizations/{peer,orderer}Organizations/*', 'nodes/*', 'channels/*.block']
const OWN_NAME = /^(?:(?:peer0|orderer|ca)\.)?(?:org\d+\.)?example\.com$|\.block$/

/** Names prove nothing, because real networks also use those of Fabric's samples. The marker lies with the keys, so that it goes when another tool removes them. */
const MARKER = 'organizations/peerOrganizations/.heddle-dev'

/** Without --keep, the state is in memory. */
const KEPT_STATE = 'nodes/*/ledgers/*/state'
/** What `heddle dev` adds to a data folder. */
const OWN_FILES = [CLIENT_CONFIG_FILE, 'inspect']

const isOfNetwork = (path: string): boolean =>
  OWN_NAME.test(basename(path)) || ['msp', 'ca', 'ledgers'].some((each) => existsSync(join(path, each)))

/**
 * Marks a folder as that of a development network. Unless the previous one is kept, this removes its identities and ledgers.
 *
 * @returns whether it has removed a network
 * @throws CommandError COMMAND_BAD_ARGUMENT if the folder has another network, or a kept one and neither option is set; DiskError DISK_LOCKED if a network is running there
 */
export async function claimFolder(
  folder: string,
  { keep, reset }: { readonly keep: boolean; readonly reset: boolean },
): Promise<boolean> {
  await mkdir(folder, { recursive: true, mode: 0o700 })
  const lock = await takeLock(folder)
  try {
    const found = globSync(LEFTOVERS, { cwd: folder })
      .map((each) => join(folder, each))
      .filter(isOfNetwork)
    const obsolete = keep ? [] : found
    const isMarked = existsSync(join(folder, MARKER))
    const path = isMarked ? obsolete.find((each) => !OWN_NAME.test(basename(each))) : found[0]
    if (path !== undefined) {
      const message = `${path} belongs to a network that \`heddle dev\` did not create, so nothing was changed; pass another --folder`
      throw new CommandError('COMMAND_BAD_ARGUMENT', message, { path })
    }
    if (!keep && !reset && globSync(KEPT_STATE, { cwd: folder }).length > 0) {
      const message = `${folder} has a ledger that was kept; pass --keep to continue it, or --reset to erase it`
      throw new CommandError('COMMAND_BAD_ARGUMENT', message, { path: folder })
    }
    await ignoreDataFolder(folder, OWN_FILES)
    await mkdir(dirname(join(folder, MARKER)), { recursive: true, mode: 0o700 })
    await writeFile(join(folder, MARKER), '`heddle dev --reset` erases these identities and their ledgers.\n')
    await Promise.all(obsolete.map((each) => rm(each, { recursive: true, force: true })))
    return obsolete.length > 0
  } finally {
    await lock.release()
  }
}
