import { noMetrics, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
import { localNodes, memoryDisk } from '@heddle/sdk/testing'
import { orderedLogConformance, orderingConformance } from '@heddle/testkit'
import { describe, it } from 'vitest'
import { embeddedLogs } from '../src/embedded/embedded-logs.ts'
import kafka from '../src/index.ts'

const environment = {
  clock: systemClock,
  random: seededRandom('embedded'),
  logger: silentLogger,
  metrics: noMetrics,
  transport: undefined as never,
}

orderedLogConformance(
  { describe, it },
  {
    name: 'embedded',
    create: async () => {
      const disk = memoryDisk()
      // The files are so small that every test spans several.
      const limits = { fileBytes: 300, tailBytes: 200 }
      let local = localNodes(
        () => ['conformance'],
        async () => disk,
      )
      const providers: ReturnType<typeof embeddedLogs>[] = []
      const provider = () => {
        const made = embeddedLogs({ node: 'conformance', environment: { ...environment, disk: memoryDisk() }, local }, limits)
        providers.push(made)
        return made
      }
      const stop = async () => {
        for (const each of providers.splice(0)) await each.stop()
      }
      return {
        provider: provider(),
        another: async () => provider(),
        otherNetwork: async () => {
          const empty = memoryDisk()
          local = localNodes(
            () => ['conformance'],
            async () => empty,
          )
          return provider()
        },
        reopen: async () => {
          await stop()
          local = localNodes(
            () => ['conformance'],
            async () => disk,
          )
          return provider()
        },
        dispose: stop,
      }
    },
  },
)

orderingConformance({ describe, it }, { name: 'embedded, one orderer', plugin: kafka, nodes: 1 })
// The nodes share a disk and the log on it, as they do in a network.
orderingConformance({ describe, it }, { name: 'embedded, three orderers', plugin: kafka, nodes: 3 })
