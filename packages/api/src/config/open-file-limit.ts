import { readdirSync, readFileSync } from 'node:fs'

let limit: number | undefined

/** Returns how many file descriptors this process may have, which is infinite on Windows. Node raises it to the hard limit when it starts. */
export function openFileLimit(): number {
  try {
    limit ??= Number(process.platform === 'linux' ? linuxLimit() : reportedLimit()) || Number.POSITIVE_INFINITY
  } catch {
    // Node's permission model may hide the limit. If the descriptors have run out instead, the next call finds it.
  }
  return limit ?? Number.POSITIVE_INFINITY
}

/** Returns how many file descriptors this process has, or undefined if the system does not say. It takes a microsecond or two for each. */
export function countOpenFiles(): number | undefined {
  try {
    return readdirSync('/dev/fd').length
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EMFILE' ? openFileLimit() : undefined
  }
}

/** A diagnostic report has the limit too, but waits for every worker thread. */
function linuxLimit(): unknown {
  return /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1]
}

function reportedLimit(): unknown {
  const report = process.report as typeof process.report & { excludeNetwork: boolean }
  const { excludeNetwork } = report
  // Otherwise the report looks up the host name of each socket.
  report.excludeNetwork = true
  try {
    return (report.getReport() as { userLimits?: { open_files?: { soft: unknown } } }).userLimits?.open_files?.soft
  } finally {
    report.excludeNetwork = excludeNetwork
  }
}
