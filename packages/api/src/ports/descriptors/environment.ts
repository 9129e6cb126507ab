// These ports have no contracts: the host cannot guard a call without a clock, a logger and the others.

import type { Clock } from '../clock.ts'
import type { Disk } from '../disk.ts'
import type { Environment } from '../environment.ts'
import type { Logger } from '../logger.ts'
import type { Metrics } from '../metrics.ts'
import type { Random } from '../random.ts'
import type { Transport } from '../transport.ts'
import { describePort } from './descriptor.ts'

export const CLOCK = describePort<Clock>({ name: 'Clock', methods: ['now', 'monotonic', 'setTimer'] })

export const RANDOM = describePort<Random>({ name: 'Random', methods: ['bytes', 'float', 'fork'] })

export const LOGGER = describePort<Logger>({
  name: 'Logger',
  methods: ['child', 'isEnabled', 'trace', 'debug', 'info', 'warn', 'error', 'fatal'],
})

export const METRICS = describePort<Metrics>({ name: 'Metrics', methods: ['counter', 'gauge', 'histogram'] })

export const DISK = describePort<Disk>({
  name: 'Disk',
  methods: ['open', 'exists', 'list', 'rename', 'remove', 'makeFolder', 'syncFolder', 'lock', 'realPath'],
})

export const TRANSPORT = describePort<Transport>({
  name: 'Transport',
  methods: ['start', 'stop', 'send', 'backlog', 'onMessage', 'request', 'onRequest', 'stream', 'onStream', 'withdraw'],
})

export const ENVIRONMENT = describePort<Environment>({
  name: 'Environment',
  methods: [],
  properties: ['clock', 'random', 'disk', 'transport', 'logger', 'metrics'],
})
