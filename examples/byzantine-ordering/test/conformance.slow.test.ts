// @module-tag extended

import { orderingConformance } from '@heddle/testkit'
import { describe, it } from 'vitest'
import tendermint from '../src/index.ts'

// Short heartbeats speed up forwarding and catch-up. The outcome timeout allows for a very slow machine.
const options = { roundTimeout: 600, heartbeat: 20, outcomeTimeout: 300_000 }

orderingConformance({ describe, it }, { name: 'Tendermint', plugin: tendermint, nodes: 4, prepare: async () => ({ options }) })
