import { execFile } from 'node:child_process'
import { chmod, lchown, mkdir, readdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import type { OsUser } from '@heddle/chaincode-node'

/**
 * Looks up a user given as a name or as `UID:GID`.
 *
 * @throws Error if it is unknown or this process cannot switch to it
 */
export async function resolveUser(name: string): Promise<OsUser> {
  // A peer with only CAP_SETUID would pass that capability on to its children.
  if (process.getuid?.() !== 0) throw new Error(`running chaincode as user ${name} requires a peer that runs as root`)
  const id = async (flag: string) => (await promisify(execFile)('id', [flag, '--', name])).stdout
  const ids = /^\d+:\d+$/.test(name)
    ? name.split(':')
    : await Promise.all([id('-u'), id('-g')]).catch((cause: unknown) => {
        throw new Error(`the user ${name} does not exist; create it, or specify UID:GID`, { cause })
      })
  const [uid, gid] = ids.map(Number) as [number, number]
  if (uid === 0 || gid === 0) throw new Error(`the user ${name} has root's user or group ID; specify an unprivileged user`)
  return { name, uid, gid }
}

/** Transfers a new folder tree to a user. The top folder comes last, so that the user cannot swap entries meanwhile. */
export async function transferTo({ uid, gid }: OsUser, folder: string): Promise<void> {
  const entries = await readdir(folder, { recursive: true })
  for (const entry of entries.reverse()) await lchown(join(folder, entry), uid, gid)
  await lchown(folder, uid, gid)
}

/** Creates a folder and lets other users pass through to it, from `top` down. They still cannot list the folders on the way. */
export async function openPath(top: string, folder: string): Promise<void> {
  await mkdir(folder, { recursive: true })
  for (let path = folder; path.length >= top.length; path = dirname(path)) {
    await chmod(path, ((await stat(path)).mode & 0o7770) | 0o001)
    if (path === top) return
  }
}
