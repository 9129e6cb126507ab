#!/usr/bin/env node
import module from 'node:module'
import process from 'node:process'
import { exitSoon, watchPipes } from './exit.ts'
import { setUpProcess } from './network/engine.ts'
import { installedNode, isSupportedVersion, reexecute, UNSUPPORTED_NODE } from './node-version.ts'
import { terminal } from './output.ts'

if (isSupportedVersion(process.versions.node)) {
  const [command, subcommand] = process.argv.slice(2)
  const startsNodes = command === 'node' && subcommand === 'start'
  if (!setUpProcess(startsNodes) && (startsNodes || command === 'up' || command === 'dev'))
    terminal.log(
      "warning: chaincode modules see this machine's locale instead of en-US; change it, for example with LC_ALL=C.UTF-8",
    )
  // The compile cache speeds up the next start. Chaincode threads find it through the environment variable.
  const { directory } = module.enableCompileCache()
  if (directory !== undefined) process.env.NODE_COMPILE_CACHE ??= directory
  watchPipes()
  const { run } = await import('./program.ts')
  const flushSpans = namesCollector(process.env) ? await (await import('./telemetry.ts')).exportSpans(terminal) : undefined
  const status = await run(process.argv.slice(2), terminal)
  const hasLostSpans = (await flushSpans?.()) === false
  if (hasLostSpans) terminal.log('warning: the OpenTelemetry collector did not take the last spans')
  // Output that nothing reads, such as that of inline chaincode, must not keep stopped nodes alive.
  if (status !== 0 || hasLostSpans || process.stdout.writableLength + process.stderr.writableLength > 0)
    exitSoon(status || Number(process.exitCode ?? 0))
  // This command answers although a node hangs.
  else if (command === 'status') exitSoon(Number(process.exitCode ?? 0), 0)
} else {
  const node = installedNode()
  if (node === undefined) {
    terminal.log(UNSUPPORTED_NODE)
    process.exitCode = 1
  } else process.exitCode = await reexecute(node, process.argv.slice(1))
}

function namesCollector(env: NodeJS.ProcessEnv): boolean {
  const isDisabled = env.OTEL_SDK_DISABLED?.trim().toLowerCase() === 'true' || env.OTEL_TRACES_EXPORTER?.trim() === 'none'
  return !isDisabled && Boolean(env.OTEL_EXPORTER_OTLP_TRACES_ENDPOINT?.trim() || env.OTEL_EXPORTER_OTLP_ENDPOINT?.trim())
}
