// Keeps a few dozen entries in flight for many iterations. The test runs this file and inspects the garbage collector's
// trace.
import { type InFlightHandle, InFlightMap, InFlightSet } from '../../../src/concurrency/in-flight.ts'

const WIDTH = 40
const entry = () => Array.from({ length: 20 }, (_, i) => ({ i }))

function plain(): (serial: number) => void {
  const set = new Set<object>()
  const map = new Map<number, object>()
  const order: object[] = []
  return (serial) => {
    const one = entry()
    set.add(one)
    map.set(serial, one)
    order.push(one)
    if (order.length > WIDTH) set.delete(order.shift()!)
    map.delete(serial - WIDTH)
  }
}

function inFlight(): (serial: number) => void {
  const set = new InFlightSet<object>()
  const map = new InFlightMap<number, object>()
  const order: InFlightHandle<object>[] = []
  return (serial) => {
    const one = entry()
    map.set(serial, one)
    order.push(set.add(one))
    if (order.length > WIDTH) set.delete(order.shift()!)
    map.delete(serial - WIDTH)
  }
}

const step = process.argv[2] === 'plain' ? plain() : inFlight()
for (let serial = 0; serial < WIDTH; serial++) step(serial)
// An idle period, long enough for the tables to be promoted to the old generation.
for (let i = 0; i < 50_000; i++) entry()
for (let serial = WIDTH; serial < 300_000; serial++) step(serial)
