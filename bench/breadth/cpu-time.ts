// CPU time in milliseconds, from Linux's /proc.
import { globSync } from 'node:fs'
import process from 'node:process'
import { procFile } from '../gateway/measured-process.ts'

/** The unit of the times in /proc/PID/stat. */
const TICK_MS = 10

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)
const threadFiles = (pid: number, name: string): string[] => globSync(`${pid}/task/*/${name}`, { cwd: '/proc' }).map(procFile)

/** The time of a process's threads, without its children. */
export function cpuTimeOf(pid: number): number {
  return sum(threadFiles(pid, 'schedstat').map((text) => Number.parseInt(text, 10) / 1e6 || 0))
}

/** The time of a process's children that have ended, which is in the fields 16 and 17 of proc_pid_stat(5). */
export function endedCpuTime(pid = process.pid): number {
  return sum(procFile(`${pid}/stat`).split(') ').at(-1)!.split(' ').slice(13, 15).map(Number)) * TICK_MS
}

function cpuTimeBelow(pid: number): number {
  const children = threadFiles(pid, 'children').join(' ').match(/\d+/g)?.map(Number) ?? []
  return endedCpuTime(pid) + sum(children.map((child) => cpuTimeOf(child) + cpuTimeBelow(child)))
}

/** The time that this process has spent in `totalCpuTime`. */
let overhead = 0

export function ownCpuTime(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

/** The time of this process with its chaincodes, servers and commands. */
export function totalCpuTime(): number {
  const own = ownCpuTime()
  const total = own - overhead + cpuTimeBelow(process.pid)
  overhead += ownCpuTime() - own
  return total
}
