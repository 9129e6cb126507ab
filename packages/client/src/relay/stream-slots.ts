/** Over HTTP/1.1, a browser opens six connections to a host for all of its tabs together. Streams take only half, so that calls still get one. */
const STREAM_SLOTS = 3

interface BrowserScope {
  readonly location?: { readonly origin: string }
  readonly navigator?: {
    readonly locks?: { request(name: string, options: object, granted: (lock: object | null) => unknown): Promise<unknown> }
  }
}

/**
 * Resolves with whether a response may keep a connection to a host until the signal aborts. Web Locks count such responses across tabs,
 * and a browser releases the locks of a tab that closes or crashes.
 */
export async function takeStreamSlot({ origin }: URL, until: AbortSignal): Promise<boolean> {
  const { location, navigator } = globalThis as BrowserScope
  if (location === undefined) return true
  // Each origin has its own locks, but those of a site share its connections, so only the host's own pages can count. A page that is not
  // on HTTPS or localhost has no locks, and a sandboxed frame is refused them.
  const locks = navigator?.locks
  if (location.origin !== origin || locks === undefined) return false
  const released = new Promise((resolve) => (until.aborted ? resolve(undefined) : until.addEventListener('abort', resolve)))
  for (let slot = 0; slot < STREAM_SLOTS; slot++) {
    const isTaken = await new Promise<boolean>((resolve) => {
      const granted = (lock: object | null) => {
        resolve(lock !== null)
        return lock && released
      }
      locks.request(`heddle stream ${slot}`, { ifAvailable: true }, granted).catch(() => resolve(false))
    })
    if (isTaken) return true
  }
  return false
}
