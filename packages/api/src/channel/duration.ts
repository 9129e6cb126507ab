const UNITS: Readonly<Record<string, number>> = { ns: 1, us: 1e3, µs: 1e3, μs: 1e3, ms: 1e6, s: 1e9, m: 60e9, h: 3600e9 }
const DURATION = /^[+-]?(?:(?:\d+(?:\.\d*)?|\.\d+)(?:ns|us|µs|μs|ms|s|m|h))+$/
const COMPONENT = /(\d*)\.?(\d*)(ns|us|µs|μs|ms|s|m|h)/g
/** The range of Go's time.Duration. */
const MAX_NANOSECONDS = 2 ** 63

/** Parses a Go duration (`2s`, `1h30m`, `500ms`) into milliseconds. Returns undefined if the text is invalid. */
export function parseDuration(text: string): number | undefined {
  if (/^[+-]?0$/.test(text)) return 0
  if (!DURATION.test(text)) return undefined
  let nanoseconds = 0
  for (const [, whole = '', decimals = '', unit = ''] of text.matchAll(COMPONENT)) {
    const length = UNITS[unit]!
    // Further digits are below a nanosecond in any unit, and hundreds of them would overflow.
    const fraction = decimals.slice(0, 18)
    // Go truncates to whole nanoseconds, so Fabric reads a smaller timeout as 0.
    nanoseconds += Number(whole) * length + Math.floor(Number(fraction) * (length / 10 ** fraction.length))
  }
  if (nanoseconds >= MAX_NANOSECONDS) return undefined
  return (text.startsWith('-') ? -nanoseconds : nanoseconds) / 1e6
}

/** Formats a non-negative number of milliseconds as Go does: `2s`, `1m30s`, `500ms`, `1.5µs`. */
export function formatDuration(milliseconds: number): string {
  const nanoseconds = Math.round(milliseconds * 1e6)
  if (nanoseconds === 0) return '0s'
  if (nanoseconds < 1e3) return `${nanoseconds}ns`
  if (nanoseconds < 1e6) return `${nanoseconds / 1e3}µs`
  if (nanoseconds < 1e9) return `${nanoseconds / 1e6}ms`
  const minutes = Math.floor(nanoseconds / 60e9)
  const seconds = `${(nanoseconds - minutes * 60e9) / 1e9}s`
  if (minutes === 0) return seconds
  const hours = Math.floor(minutes / 60)
  return hours === 0 ? `${minutes}m${seconds}` : `${hours}h${minutes % 60}m${seconds}`
}
