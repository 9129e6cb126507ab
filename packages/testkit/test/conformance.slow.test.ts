import ca from '@heddle/ca'
import solo from '@heddle/consensus-solo'
import { loadPlugin } from '@heddle/core'
import { describe, it } from 'vitest'
import { conformance } from '../src/index.ts'

const builtIn = [
  ['stateDb', 'level'],
  ['blockStore', 'files'],
  ['identity', 'x509'],
  ['chaincodeRuntime', 'inline'],
  ['dissemination', 'deliver'],
] as const

for (const [kind, use] of builtIn)
  conformance((await loadPlugin(kind, { use, options: {} })).plugin, { describe, it, module: use })
for (const plugin of [solo, ca]) conformance(plugin, { describe, it })
