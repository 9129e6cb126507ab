import { expect, it } from 'vitest'
import { portingHint } from './porting-hint.ts'

it.each([
  "Cannot find package '@heddle/core' imported from /app/plugin.js",
  "The requested module '@heddle/core' does not provide an export named 'defineChaincode'",
  `Package subpath './plugin/ordering' is not defined by "exports" in /app/node_modules/@heddle/core/package.json`,
])('advises porting after: %s', (message) => {
  expect(portingHint(new Error(message))).toMatch(/written for Heddle 0\.3, port it/)
})

it.each([new Error("Cannot find package 'pg' imported from /app/node_modules/@heddle/core/dist/a.js"), 'text', null])(
  'advises nothing after %s',
  (cause) => expect(portingHint(cause)).toBe(''),
)
