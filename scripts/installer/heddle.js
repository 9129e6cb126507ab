#!/usr/bin/env node
// The command of the root package. Once that is installed in a project, it starts the installer.
import { existsSync } from 'node:fs'

// In the root of a clone, npx prefers this file to node_modules/.bin/heddle, so there it starts the full command.
const program = ['../../packages/cli/bin/heddle.js', '../../dist/installer/main.js']
  .map((path) => new URL(path, import.meta.url))
  .find(existsSync)
if (program === undefined) {
  console.error(
    'heddle: npm has not built this package; run `npm uninstall heddle`, and install it again with --ignore-scripts=false',
  )
  process.exit(1)
}
await import(program)
