import { orderingConformance } from '@heddle/testkit'
import { describe, it } from 'vitest'
import paxos from '../src/index.ts'

orderingConformance({ describe, it }, { name: 'Paxos', plugin: paxos, nodes: 3 })
