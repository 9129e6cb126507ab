import process from 'node:process'
import { printable } from './output.ts'

/** A status line that is updated in place on a terminal and omitted elsewhere. */
export interface Progress {
  /** @param share the part of the work that is done, from 0 to 1. The line then also has the time that remains. */
  show(text: string, share?: number): void
  clear(): void
}

const MIN_INTERVAL_MS = 100
/** An earlier estimate would mostly measure the start of the process. */
const MIN_MEASURED_MS = 2000

/** Returns a function that words the time that remains at the mean speed so far. A smaller share than before begins a new stage. */
export function remainingTime(): (share: number, now: number) => string {
  let start = { share: 0, now: 0 }
  let last = Number.POSITIVE_INFINITY
  return (share, now) => {
    if (share < last) start = { share, now }
    last = share
    if (now - start.now < MIN_MEASURED_MS || !(share > start.share)) return ''
    const seconds = ((now - start.now) / 1000) * ((1 - share) / (share - start.share))
    const [size, unit] = seconds < 100 ? [1, 's'] : seconds < 6000 ? [60, 'min'] : [3600, 'h']
    return `, about ${Math.ceil(seconds / size)} ${unit} left`
  }
}

/** Returns a progress line on standard error. */
export function progressLine(): Progress {
  let shown = 0
  const remaining = remainingTime()
  return {
    show(text, share) {
      const now = performance.now()
      if (process.stderr.isTTY !== true || now - shown < MIN_INTERVAL_MS) return
      shown = now
      process.stderr.write(`\r\u001b[K${printable(text)}${share === undefined ? '' : remaining(share, now)}`)
    },
    clear() {
      if (shown > 0) process.stderr.write('\r\u001b[K')
      shown = 0
    },
  }
}
