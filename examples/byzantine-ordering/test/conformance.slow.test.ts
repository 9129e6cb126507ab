// @module-tag extended

import { orderingConformance } from '@heddle/testkit'
import { describe, it } from 'vitest'
import tendermint from '../src/index.ts'
import jolteon from '../src/jolteon.ts'
import simplex from '../src/simplex.ts'

// Short heartbeats speed up forwarding and catch-up. The outcome timeout allows for a very slow machine.
const options = { roundTimeout: 600, heartbeat: 20, outcomeTimeout: 300_000 }

for (const plugin of [tendermint, simplex, jolteon])
  orderingConformance({ describe, it }, { name: plugin.name, plugin, nodes: 4, prepare: async () => ({ options }) })
