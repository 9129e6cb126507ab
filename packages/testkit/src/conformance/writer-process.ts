// A program that writes to a store until it is killed. After each write it prints the position and the duration.

import { writeSync } from 'node:fs'
import { loadPlugin } from '@heddle/sdk'
import { fileDisk } from '@heddle/sdk/testing'
import { Fixture, type PluginOptions } from './fixture.ts'
import { openStores, PEERS, type StoreKind, workloadOf } from './stores.ts'

/** The program's argument, as JSON. */
export interface WriterTask {
  readonly kind: StoreKind
  readonly module: string
  readonly options: PluginOptions
  readonly folder: string
}

const { kind, module, options, folder } = JSON.parse(process.argv[2]!) as WriterTask
const fixture = new Fixture(options)
const { plugin } = await loadPlugin(kind, { use: module, options })
const [[store]] = await openStores(fixture, plugin, fixture.contexts('peer', PEERS, { disk: fileDisk(folder) })[0]!)
const workload = workloadOf(kind, true)
for (let position = await workload.position(store); ; ) {
  const start = performance.now()
  position = await workload.write(store, position)
  // A synchronous store never lets the event loop flush `process.stdout`.
  writeSync(1, `wrote ${JSON.stringify([position, performance.now() - start])}\n`)
}
