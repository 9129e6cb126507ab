#!/usr/bin/env node
import module from 'node:module'
import process from 'node:process'
import { exitSoon, watchPipes } from './exit.ts'
import { restartWithSmallerHeap } from './network/engine.ts'
import { installedNode, isSupportedVersion, reexecute } from './node-version.ts'
import { terminal } from './output.ts'

if (isSupportedVersion(process.versions.node)) {
  if (process.argv[2] === 'node' && process.argv[3] === 'start') restartWithSmallerHeap()
  // The compile cache speeds up the next start. Chaincode threads find it through the environment variable.
  const { directory } = module.enableCompileCache()
  if (directory !== undefined) process.env.NODE_COMPILE_CACHE ??= directory
  watchPipes()
  const { run } = await import('./program.ts')
  const status = await run(process.argv.slice(2), terminal)
  if (status !== 0) exitSoon(status)
} else {
  const node = installedNode()
  if (node === undefined) {
    terminal.log(`this is Node ${process.versions.node}: install Node 22.22 or later, or 24.6 or later`)
    process.exitCode = 1
  } else process.exitCode = await reexecute(node, process.argv.slice(1))
}
