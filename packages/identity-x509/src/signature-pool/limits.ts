/**
 * Up to this many jobs per event loop iteration run inline. A single transaction creates fourteen, often within one
 * iteration.
 */
export const MAX_INLINE_JOBS = 16
/** The number of jobs that the main thread runs per iteration while workers are in use. */
export const MAIN_THREAD_JOBS_PER_TICK = 8
/** How long workers stay in use after the last iteration that exceeded the inline limit. */
export const BUSY_WINDOW_MS = 10
/** The number of jobs in one busy period after which the workers are started. */
export const START_WORKERS_AFTER_JOBS = 256
/** The pause that ends such a period. It is long, because a node that is slow or overloaded takes a while between bursts. */
export const START_WORKERS_GAP_MS = 1000
/** The number of private keys that are sent to the workers. Further keys are used on the main thread. */
export const MAX_PRIVATE_KEYS = 4096
/**
 * The total number of times that dead workers are replaced. After that, the remaining workers or the main thread do the
 * work.
 */
export const MAX_WORKER_REPLACEMENTS = 3
/** The number of completed jobs after which a worker wakes the main thread even if more are queued. */
export const WAKE_MAIN_AFTER_JOBS = 64
/** The number of public keys that each worker caches. */
export const MAX_WORKER_PUBLIC_KEYS = 8192
/** The number of times that a worker polls an empty ring before sleeping. Waking up costs more than a short spin. */
export const WORKER_SPINS = 200
/** The longest that a worker sleeps before it checks STOP again. */
export const WORKER_SLEEP_MS = 1000
