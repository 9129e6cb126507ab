import { randomUUID } from 'node:crypto'
import { readFileSync, readlinkSync } from 'node:fs'
import { link, readFile, realpath, rm, stat, statfs, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { threadId } from 'node:worker_threads'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import { DiskError } from '@heddle/api/utilities'
import { takeKernelLock } from './kernel-lock.ts'

const LOCK_FILE = 'LOCK.heddle'

/** Identifies where a process runs. A field is '' if the system does not report it. */
export interface ProcessContext {
  readonly host: string
  /** The machine's boot ID, which all its containers share. */
  readonly boot: string
  /** The PID namespace. Each container has its own. */
  readonly namespace: string
}

interface Holder extends Omit<ProcessContext, 'namespace'> {
  readonly pid: number
  /** The system's thread ID if available, otherwise Node's. Locks of older releases lack it. */
  readonly thread?: number
  /** The thread's start time, if available. IDs alone are reused. */
  readonly started: string
  /** Locks of older releases lack it. */
  readonly namespace?: string
  /** The original path and inode of the lock file, which differ in a copy of the folder. Locks of older releases lack them. */
  readonly file?: string
  readonly inode?: string
  readonly token: string
}

/** The PID namespace of processes outside any container (Linux's PROC_PID_INIT_INO). */
const ROOT_PID_NAMESPACE = 'pid:[4026531836]'

/** File systems that only one machine can mount at a time: ext4, XFS, Btrfs, F2FS, ZFS and overlayfs (statfs(2)). */
const LOCAL_FILE_SYSTEMS: ReadonlySet<number> = new Set([0xef53, 0x58465342, 0x9123683e, 0xf2f52010, 0x2fc12fc1, 0x794c7630])

/** The flag of a thread that is exiting and no longer runs user code (Linux's PF_EXITING). */
const EXITING = 0x4

// The locks held by this thread, shared by all copies of this package. Other threads are detected through the lock
// file.
const HELD_LOCKS = Symbol.for('@heddle/core/1/folder-locks')
const shared = globalThis as { [HELD_LOCKS]?: Set<string> }
shared[HELD_LOCKS] ??= new Set<string>()
const heldLocks: Set<string> = shared[HELD_LOCKS]

/**
 * Locks a folder by creating a lock file exclusively. Node has no flock, so a stale lock of a killed process is
 * detected by process ID, thread start time and boot ID.
 *
 * Processes in different containers cannot see each other, so they also hold a kernel lock from before creating the
 * file until after removing it. A process that removes a stale file holds the kernel lock too. Otherwise two could
 * remove it concurrently, and the slower one would remove the next holder's new file.
 *
 * @param here where this process runs; tests override it
 * @param isShared returns whether other machines may have mounted the folder
 * @throws DiskError DISK_LOCKED
 */
export async function takeLock(
  folder: string,
  here = currentContext(),
  isShared = mayBeShared,
): Promise<{ release(): Promise<void> }> {
  const file = join(await realpath(folder), LOCK_FILE)
  if (heldLocks.has(file)) throw locked(folder, 'this process')
  heldLocks.add(file)
  let releaseKernel: (() => Promise<void>) | undefined
  const thread = ownThread()
  const self: Holder = {
    pid: process.pid,
    thread,
    ...here,
    started: threadStartTime(process.pid, thread),
    file,
    token: randomUUID(),
  }
  const release = async (): Promise<void> => {
    try {
      const found = await read(file, isShared).catch(() => undefined)
      if (holderOf(found)?.token === self.token) await rm(file, { force: true })
    } finally {
      // Deregister last: this thread's lock file counts as stale once it is not registered.
      await Promise.resolve(releaseKernel?.()).finally(() => heldLocks.delete(file))
    }
  }
  const temporary = `${file}.${self.token}`
  try {
    // Write first, because this reports why the folder is not writable and LevelDB does not.
    await writeFile(temporary, '')
    await writeFile(temporary, JSON.stringify({ ...self, inode: await inodeOf(temporary) }))
    do {
      const found = await read(file, isShared)
      const holder = holderOf(found)
      const mayBeAlive = holder !== undefined && isAlive(holder, here) && !(await isFromEarlierBoot(holder, here, file, isShared))
      if (mayBeAlive && !(await isCopied(holder, here, file))) throw locked(folder, nameOf(holder), file)
      if (found !== undefined || isInContainer(here.namespace)) {
        releaseKernel ??= await takeKernelLock(`${file}.held`)
        if (releaseKernel === undefined) throw locked(folder, nameOf(holder))
      }
      if (found !== undefined && (await read(file, isShared)) === found) await rm(file, { force: true })
    } while (!(await tryCreate(temporary, file)))
    if (!isInContainer(here.namespace)) {
      await releaseKernel?.()
      releaseKernel = undefined
    }
  } catch (error) {
    await release()
    throw error
  } finally {
    await rm(temporary, { force: true })
  }
  let released: Promise<void> | undefined
  return { release: () => (released ??= release()) }
}

/** Links the temporary file to the lock file's name. Returns false if a lock file exists. */
async function tryCreate(temporary: string, file: string): Promise<boolean> {
  try {
    await link(temporary, file)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false
    throw error
  }
}

/** A file on a bad sector is as good as a torn one. On a shared file system, EIO may mean only that the server did not answer. */
async function read(file: string, isShared: typeof mayBeShared): Promise<string | undefined> {
  try {
    return await readFile(file, 'utf8')
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT') return undefined
    if (code === 'EIO' && !(await isShared(file))) return ''
    throw diskError(error, 'read', file)
  }
}

/** Returns undefined for a lock file that a machine crash left incomplete. */
function holderOf(lock = ''): Holder | undefined {
  try {
    const holder = JSON.parse(lock) as Partial<Holder>
    return typeof holder.pid === 'number' && typeof holder.token === 'string' ? (holder as Holder) : undefined
  } catch {
    return undefined
  }
}

/**
 * Returns whether the machine has rebooted since the lock was taken, or the disk has moved to another machine. A
 * container may then have a new host name.
 */
async function isFromEarlierBoot(
  holder: Holder,
  here: ProcessContext,
  file: string,
  isShared: typeof mayBeShared,
): Promise<boolean> {
  if (holder.boot === here.boot) return false
  return holder.host === here.host || (holder.boot !== '' && here.boot !== '' && !(await isShared(file)))
}

/**
 * Returns whether the folder, including its lock file, is a copy of one that is in use on this machine. The same file
 * can have several paths, and on some file systems several inode numbers, but one process never sees both differ.
 */
async function isCopied(
  { file: originalPath, inode, boot, namespace }: Holder,
  here: ProcessContext,
  file: string,
): Promise<boolean> {
  if (originalPath === undefined || inode === undefined || boot !== here.boot || namespace !== here.namespace) return false
  return originalPath !== file && inode !== (await inodeOf(file).catch(() => inode))
}

async function inodeOf(file: string): Promise<string> {
  return String((await stat(file, { bigint: true })).ino)
}

async function mayBeShared(file: string): Promise<boolean> {
  return !LOCAL_FILE_SYSTEMS.has((await statfs(dirname(file))).type)
}

/** Returns whether the holder may be alive. For a holder in another container it returns false, and the kernel lock decides. */
function isAlive(holder: Holder, here: ProcessContext): boolean {
  const isHere = holder.host === here.host
  // A process on another machine cannot be checked, so assume that it is alive.
  if (!isHere && (holder.boot !== here.boot || holder.boot === '')) return true
  if (holder.namespace === undefined && !isHere) return true
  // The same applies to a process outside all containers, as seen from inside one.
  if (holder.namespace !== undefined && holder.namespace !== here.namespace) return !isInContainer(holder.namespace)
  // This thread does not hold the lock, so the holder was an earlier process with the same ID.
  if (holder.pid === process.pid && (holder.thread ?? process.pid) === ownThread()) return false
  try {
    process.kill(holder.pid, 0)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false
  }
  return holder.started === '' || threadStartTime(holder.pid, holder.thread) === holder.started
}

function isInContainer(namespace: string): boolean {
  return namespace !== '' && namespace !== ROOT_PID_NAMESPACE
}

function currentContext(): ProcessContext {
  return { host: hostname(), boot: boot(), namespace: pidNamespace() }
}

function pidNamespace(): string {
  try {
    return readlinkSync('/proc/self/ns/pid')
  } catch {
    return ''
  }
}

function ownThread(): number {
  try {
    return Number(basename(readlinkSync('/proc/thread-self')))
  } catch {
    return threadId
  }
}

/**
 * Returns the start time of a thread, by default the main thread, in clock ticks since boot (proc_pid_stat(5), field
 * 22). Returns '' if it is unavailable, if the thread has exited, or if the process is a zombie, which a container may
 * never reap.
 */
function threadStartTime(pid: number, thread = pid): string {
  try {
    const stat = readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8')
    const [state, ...fields] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    const hasExited = state === 'Z' || (thread !== pid && (Number(fields[5]) & EXITING) !== 0)
    return hasExited ? '' : (fields[18] ?? '')
  } catch {
    return ''
  }
}

function boot(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  } catch {
    return ''
  }
}

function nameOf(holder: Holder | undefined): string {
  if (holder?.pid === process.pid) return 'another thread of this process'
  return holder === undefined ? 'another process' : `process ${holder.pid} on ${holder.host}`
}

function locked(folder: string, holder: string, file?: string): DiskError {
  const hint = file === undefined ? '' : `; if you are sure that the process has exited, remove ${file}`
  return new DiskError(
    'DISK_LOCKED',
    `the data folder ${folder} is in use by ${holder}; stop what runs there first, or use another folder${hint}`,
    { folder, holder },
  )
}
