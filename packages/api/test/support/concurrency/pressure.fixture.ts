import { onTestFinished, vi } from 'vitest'
import { overload, type Pressure } from '../../../src/transport/overload.ts'

/** Stands in for the measurements of the process until the test ends. */
export function fakeMonitor() {
  const monitor = { poll() {}, countClosedConnection: vi.fn() }
  const measure = (pressure: Partial<Pressure>, elapsedMs = 50) =>
    overload.update({ memory: 0, delay: 0, ...pressure }, elapsedMs)
  overload.monitor = monitor
  onTestFinished(() => {
    overload.monitor = undefined
    measure({})
  })
  return { measure, countClosedConnection: monitor.countClosedConnection }
}
